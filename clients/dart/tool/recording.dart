/// Keeps a driver's output from `load` to `flush`, so that no JSON is written while the scripts are timed.
library;

import 'dart:async';

class Recording {
  final lines = <Map<String, Object?>>[];
  final _events = <int, int>{};
  final _waiters = <int, ({int count, Completer<void> done})>{};

  void add(Map<String, Object?> line) {
    lines.add(line);
    if (line['stream'] case final int stream) {
      final count = _events.update(stream, (count) => count + 1, ifAbsent: () => 1);
      if (_waiters[stream] case final waiter? when waiter.count == count) waiter.done.complete();
    }
  }

  Future<void> awaitEvents(int stream, int count) async {
    if ((_events[stream] ?? 0) >= count) return;
    await (_waiters[stream] = (count: count, done: Completer())).done.future;
  }
}
