import 'errors.dart';
import 'wire.dart';

enum Outcome {
  /// The error is the call's result, whatever became of earlier attempts.
  answered,

  /// This attempt had no effect, which says nothing about earlier ones.
  refused,

  /// This attempt may have had an effect.
  unknown,
}

const _unanswered = {Code.unknown, Code.cancelled, Code.deadlineExceeded, Code.unavailable};
const _refusals = {Code.unauthenticated, Code.permissionDenied, Code.resourceExhausted, Code.unimplemented};
const _transientReasons = {Reason.hostUnavailable, Reason.overloaded, Reason.connectionLost, Reason.timeout};
final _reasons = {for (final reason in Reason.values) reason.name.toUpperCase(): reason};

/// What a failed attempt means for its call.
final class Failure implements Exception {
  const Failure(this.error, this.outcome, {required this.transient});

  /// The request was not sent.
  Failure.unsent(String message, [Code code = Code.unavailable])
    : this(UnavailableException(code, message), Outcome.refused, transient: true);

  /// The request was sent, and no status came.
  Failure.lost(String message, [Code code = Code.unavailable])
    : this(UnavailableException(code, message), Outcome.unknown, transient: true);

  factory Failure.ofStatus(Fields status) {
    final code = Code.ofFailure(status.number('code'));
    final message = status.string('message');
    final details = {for (final each in status.list<Fields>('details')) each.string('@type').split('/').last: each};
    if (details['troupe.actor.v1.CallError'] case final call?) return Failure._ofCallError(code, message, call);
    if (details['troupe.kv.v1.KeyState'] case final key? when code == Code.failedPrecondition) {
      final error = ConditionFailedException(message, key.flag('exists') ? key.uint64('version') : null);
      return Failure(error, Outcome.answered, transient: false);
    }
    final saysNotApplied = details.containsKey('troupe.kv.v1.NotApplied');
    if (saysNotApplied && code == Code.alreadyExists) return const IdInUse(Outcome.refused);
    final error = exceptionFor(code, message);
    final notApplied = saysNotApplied && _unanswered.contains(code);
    if (notApplied || (code == Code.unavailable && details.isNotEmpty) || details.containsKey('google.rpc.RetryInfo')) {
      return Failure(error, Outcome.refused, transient: true);
    }
    if (_unanswered.contains(code)) return Failure(error, Outcome.unknown, transient: true);
    return Failure(error, _refusals.contains(code) ? Outcome.refused : Outcome.answered, transient: false);
  }

  factory Failure._ofCallError(Code code, String message, Fields call) {
    // An enum value that the node cannot name is a number.
    final reason = _reasons['${call.json['reason']}'.replaceAll('_', '')];
    final delivery = call.json['delivery'];
    final outcome = delivery == 'NOT_DELIVERED' ? Outcome.refused : Outcome.unknown;
    if (call.json['reason'] == 'REQUEST_ID_IN_USE') return IdInUse(outcome);
    final error = withPublicText(exceptionFor(code, message, reason), call.json['public_message']);
    if (delivery == 'DELIVERED' || (reason == Reason.application && delivery != 'NOT_DELIVERED')) {
      // UnavailableException would promise that nothing was done.
      final result = error is UnavailableException ? RequestException(code, message, reason) : error;
      return Failure(result, Outcome.answered, transient: false);
    }
    return Failure(
      error,
      outcome,
      transient: reason == null ? _unanswered.contains(code) : _transientReasons.contains(reason),
    );
  }

  final TroupeException error;
  final Outcome outcome;

  /// Another attempt may succeed.
  final bool transient;
}

/// The request ID belongs to another write, or has been acknowledged. A user sees this only as an unknown outcome.
final class IdInUse extends Failure {
  const IdInUse(Outcome outcome) : super(const UnavailableException(Code.unknown, _cause), outcome, transient: false);

  static const _cause =
      'a copy of this client, such as a restored snapshot of the process, has used the same request ID';
}

/// The endpoint belongs to another cluster than the client.
final class OtherCluster extends Failure {
  OtherCluster(super.message) : super.unsent();
}
