/// Runs the unit tests: `dart test/all.dart [FILTER]`.
library;

import 'calls.dart';
import 'harness.dart';
import 'streams.dart';

Future<void> main(List<String> arguments) {
  callTests();
  streamTests();
  return runTests(arguments.join(' '));
}
