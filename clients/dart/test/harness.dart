/// A minimal test runner, because the package has no dependencies.
library;

import 'dart:async';
import 'dart:convert';

const deadline = Duration(seconds: 30);

final _tests = <String, Future<void> Function()>{};
final _cleanups = <Future<void> Function()>[];

void test(String name, Future<void> Function() body) => _tests[name] = body;

void cleanUp(Future<void> Function() action) => _cleanups.add(action);

/// Compares as JSON, so that lists and maps are equal by their contents.
void expect(Object? actual, Object? expected) {
  String show(Object? value) => jsonEncode(value, toEncodable: (item) => '${item.runtimeType} $item');
  if (show(actual) != show(expected)) throw StateError('expected ${show(expected)}, and got ${show(actual)}');
}

Future<E> expectThrows<E extends Object>(FutureOr<Object?> Function() action) async {
  try {
    await action();
  } on E catch (error) {
    return error;
  }
  throw StateError('expected $E, and nothing was thrown');
}

/// Runs the tests whose names contain [filter]. An uncaught error fails the run.
Future<void> runTests(String filter) async {
  final chosen = _tests.entries.where((each) => each.key.contains(filter)).toList();
  var failed = 0;
  for (final MapEntry(key: name, value: body) in chosen) {
    try {
      await body().timeout(deadline);
      print('ok      $name');
    } on Object catch (error, trace) {
      failed++;
      print('FAILED  $name\n$error\n$trace');
    }
    while (_cleanups.isNotEmpty) {
      await _cleanups.removeLast()();
    }
  }
  print('${chosen.length - failed} passed, $failed failed');
  if (failed > 0 || chosen.isEmpty) throw StateError('the run has failed');
}
