import 'dart:async';
import 'dart:convert';
import 'dart:math';

/// The gRPC status codes. The index of each is its number.
enum Code {
  ok,
  cancelled,
  unknown,
  invalidArgument,
  deadlineExceeded,
  notFound,
  alreadyExists,
  permissionDenied,
  resourceExhausted,
  failedPrecondition,
  aborted,
  outOfRange,
  unimplemented,
  internal,
  unavailable,
  dataLoss,
  unauthenticated;

  /// The code of a failure with this number.
  static Code ofFailure(int number) => number > 0 && number < values.length ? values[number] : unknown;
}

/// Why a call to an actor, topic or pool failed. `CallError` in actor.proto describes each.
enum Reason {
  unknownActor,
  unknownMessage,
  malformed,
  tooLarge,
  mailboxFull,
  overloaded,
  hostUnavailable,
  connectionLost,
  timeout,
  application,
  denied,
  callCycle,
  suspended,
  duplicate,
  upgradeNeeded,
}

/// The failure of a call or a stream.
sealed class TroupeException implements Exception {
  const TroupeException(this.code, this.message, [this.reason]);

  final Code code;
  final String message;
  final Reason? reason;

  @override
  String toString() => 'TroupeException(${code.name}): $message';
}

/// The call may have taken effect, or may still do so.
final class UnknownOutcomeException extends TroupeException {
  UnknownOutcomeException(TroupeException cause)
    : super(cause.code, 'the outcome is unknown: ${cause.message.replaceFirst(_refusal, '')}', cause.reason);

  // A node knows only about the attempt that it has refused.
  static final _refusal = RegExp(r'; the message was not delivered$');
}

/// No node served the call in time, or a queue is full. Nothing was done, and a later call may succeed.
final class UnavailableException extends TroupeException {
  const UnavailableException(super.code, super.message, [super.reason]);
}

/// A key's condition does not hold. Nothing was written.
final class ConditionFailedException extends TroupeException {
  const ConditionFailedException(String message, this.currentVersion) : super(Code.failedPrecondition, message);

  /// Null if the key does not exist.
  final BigInt? currentVersion;
}

/// The key, actor, topic, pool or subscriber does not exist.
final class NotFoundException extends TroupeException {
  const NotFoundException(String message, [Reason? reason]) : super(Code.notFound, message, reason);
}

/// The credentials are missing or invalid, or do not allow the call.
final class AccessException extends TroupeException {
  const AccessException(super.code, super.message, [super.reason]);
}

/// An actor, a worker or a subscriber returned this error. A task handler throws one to choose its code.
final class ApplicationException extends TroupeException {
  const ApplicationException(Code code, String message) : super(code, message, Reason.application);
}

/// The client was closed before the call had an effect.
final class ClosedException extends TroupeException {
  const ClosedException() : super(Code.cancelled, 'the client is closed; make a new one');
}

/// Any other failure, such as an invalid or oversized request. See [code].
final class RequestException extends TroupeException {
  const RequestException(super.code, super.message, [super.reason]);
}

TroupeException exceptionFor(Code code, String message, [Reason? reason]) => switch (code) {
  _ when reason == Reason.application => ApplicationException(code, message),
  Code.unavailable ||
  Code.deadlineExceeded ||
  Code.resourceExhausted ||
  Code.cancelled ||
  Code.unknown => UnavailableException(code, message, reason),
  Code.notFound => NotFoundException(message, reason),
  Code.unauthenticated || Code.permissionDenied => AccessException(code, message, reason),
  _ => RequestException(code, message, reason),
};

/// The errors of futures that were awaited together with `wait`, or else the error itself.
Iterable<Object> _membersOf(Object error) => switch (error) {
  AsyncError(:final error) => _membersOf(error),
  ParallelWaitError<Object?, Object?>(:final errors) => _fieldsOf(errors).nonNulls.expand(_membersOf),
  _ => [error],
};

// `wait` exists for lists and for records of two to nine futures, and a record cannot be iterated.
List<Object?> _fieldsOf(Object? errors) => switch (errors) {
  List<Object?>() => errors,
  (final a, final b) => [a, b],
  (final a, final b, final c) => [a, b, c],
  (final a, final b, final c, final d) => [a, b, c, d],
  (final a, final b, final c, final d, final e) => [a, b, c, d, e],
  (final a, final b, final c, final d, final e, final f) => [a, b, c, d, e, f],
  (final a, final b, final c, final d, final e, final f, final g) => [a, b, c, d, e, f, g],
  (final a, final b, final c, final d, final e, final f, final g, final h) => [a, b, c, d, e, f, g, h],
  (final a, final b, final c, final d, final e, final f, final g, final h, final i) => [a, b, c, d, e, f, g, h, i],
  _ => [errors],
};

/// The code for what a handler threw: that of the first error which has one.
Code codeOfFailure(Object error) {
  final codes = _membersOf(error).whereType<TroupeException>().map((each) => each.code);
  return codes.firstWhere((code) => code != Code.ok, orElse: () => Code.internal);
}

final _publicTexts = Expando<String>();

/// Records the part of a received error's text that its handler has chosen, if the node has given one.
E withPublicText<E extends TroupeException>(E error, Object? text) {
  if (text is String) _publicTexts[error] = text;
  return error;
}

/// What a caller without the inspect permission may see of what a handler threw. Empty if the error is uncaught.
String publicTextOf(Object error) {
  final chosen = _membersOf(error).whereType<ApplicationException>().firstOrNull;
  return chosen == null ? '' : _publicTexts[chosen] ?? describeFailure(chosen);
}

/// A short text for what a handler threw. It is never empty, because an empty one means success in an ack.
String describeFailure(Object error) {
  String text;
  try {
    text = _membersOf(error).map((each) => each is TroupeException ? each.message : '$each').toSet().join('; ');
  } on Object {
    text = Error.safeToString(error);
  }
  // The round trip replaces half a surrogate pair.
  return text.isEmpty ? 'the handler failed' : utf8.decode(utf8.encode(text.substring(0, min(text.length, 1000))));
}
