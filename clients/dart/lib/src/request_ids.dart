import 'wire.dart';

// Nodes reject a sequence number that is further than 1,024 from the first unacknowledged one.
const _window = 1000;

/// Issues the IDs by which nodes deduplicate retried writes.
final class RequestIds {
  var _series = _Series();

  /// Gives [write] an ID, which counts as acknowledged once it has completed.
  Future<T> use<T>(Future<T> Function(Json id) write) async {
    // A new client ID keeps one slow write from blocking later ones.
    if (_series.next - _series.firstUnacked >= _window) _series = _Series();
    final series = _series;
    final sequence = series.next++;
    series.pending.add(sequence);
    try {
      return await write({'client': series.client, 'sequence': '$sequence', 'first_unacked': '${series.firstUnacked}'});
    } finally {
      series.pending.remove(sequence);
    }
  }
}

final class _Series {
  final client = randomId();
  final pending = <int>{};
  var next = 1;

  int get firstUnacked => pending.firstOrNull ?? next;
}
