import 'errors.dart';
import 'wire.dart';

// Nodes reject a sequence number that is further than 1,024 from the first unacknowledged one.
const _window = 1000;

/// Issues the IDs by which nodes deduplicate retried writes.
final class RequestIds {
  // Absent until the first write, so that the copies of an unused client share nothing.
  _Series? _series;

  /// Gives [write] an ID, which counts as acknowledged once it has completed.
  ///
  /// If a node says that the ID is in use, [write] calls `onIdInUse`. A copy of this client then shares its client ID,
  /// which is abandoned. [write] runs again under a new ID, unless an attempt under the old one may have taken effect.
  Future<T> use<T>(Future<T> Function(Json id, void Function() onIdInUse) write) async {
    while (true) {
      final series = switch (_series) {
        final current? when current.usable => current,
        _ => _series = _Series(),
      };
      final sequence = series.next++;
      series.pending.add(sequence);
      final id = {
        'client': series.client,
        'sequence': '$sequence',
        'first_unacked': '${series.firstUnacked}',
        'nonce': '${randomUint64()}',
      };
      var inUse = false;
      try {
        return await write(id, () => inUse = series.abandoned = true);
      } on UnavailableException {
        // Unlike an UnknownOutcomeException, this says that nothing was done.
        if (!inUse) rethrow;
      } finally {
        series.pending.remove(sequence);
      }
    }
  }
}

/// The IDs that share a client ID.
final class _Series {
  final client = randomId();
  final pending = <int>{};
  var next = 1;
  var abandoned = false;

  int get firstUnacked => pending.firstOrNull ?? next;

  /// A full series is replaced, so that one slow write does not block later ones.
  bool get usable => !abandoned && next - firstUnacked < _window;
}
