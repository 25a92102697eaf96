/// Runs the unit tests: `dart test/all.dart [FILTER]`.
library;

import 'calls.dart';
import 'copies.dart';
import 'credentials.dart';
import 'harness.dart';
import 'streams.dart';
import 'values.dart';

Future<void> main(List<String> arguments) {
  callTests();
  copyTests();
  credentialTests();
  streamTests();
  valueTests();
  return runTests(arguments.join(' '));
}
