import 'errors.dart';
import 'platform.dart';

/// Gets notices, such as of a failed handler or a worker's lost connection.
typedef Log = void Function(String message, [Object? error, StackTrace? trace]);

void logToStderr(String message, [Object? error, StackTrace? trace]) =>
    printError(['troupe: $message', if (error != null) describeFailure(error), ?trace].join('\n'));

/// A log that fails must not stop the worker that it reports on.
Log guarded(Log log) => (message, [error, trace]) {
  try {
    log(message, error, trace);
  } on Object {
    logToStderr(message, error, trace);
  }
};
