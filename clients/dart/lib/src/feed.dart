import 'dart:async';

import 'link.dart';
import 'resuming_stream.dart';
import 'scope.dart';
import 'wire.dart';

const _closingTime = Duration(seconds: 2);

/// Turns the responses of a stream into events. It takes none while nobody listens, or the listener is paused.
final class Feed<T> {
  /// With [openOnListen], the source is not open yet, and an error of opening it goes to the listener.
  Feed(this._source, this._decode, {bool openOnListen = false}) {
    _controller
      ..onListen = (() => unawaited(_pump(openOnListen)))
      ..onResume = _wake
      ..onCancel = close;
  }

  final ResumingStream _source;
  final Iterable<T> Function(Fields) _decode;
  final _controller = StreamController<T>();
  Completer<void>? _resumed;
  T? _lossNotice;
  var _pumping = false;
  var _closed = false;

  Stream<T> get stream => _controller.stream;

  Future<void> close() async {
    mute();
    if (!_source.duplex) return _source.cancel();
    // Unlike a cancellation, this lets the node read the last acks.
    final finished = _source.finish(_closingTime, (link) => link.endRequests());
    unawaited(_pump(false));
    await finished;
  }

  /// Runs [unsubscribe], and passes on what the node has sent until then, for up to [limit]. If the stream is or gets
  /// broken, the last event is [lossNotice].
  Future<void> drain(Duration limit, void Function(Link) unsubscribe, T lossNotice) async {
    _lossNotice = lossNotice;
    final clock = Stopwatch()..start();
    await _source.finish(limit, unsubscribe);
    // The source ends at once if its connection is lost, but the listener may not have got all events yet.
    await _controller.done.timeout(timerDelay(limit - clock.elapsed), onTimeout: close);
  }

  /// Passes on no further event.
  void mute() {
    _closed = true;
    _wake();
  }

  void _wake() {
    _resumed?.complete();
    _resumed = null;
  }

  Future<void> _demand() async {
    while (_controller.isPaused && !_closed) {
      await (_resumed = Completer()).future;
    }
  }

  Future<void> _pump(bool open) async {
    if (_pumping) return;
    _pumping = true;
    try {
      if (open) await _source.open();
      for (var response = await _source.next(); response != null; response = await _source.next()) {
        for (final event in _decode(response)) {
          await _demand();
          if (!_closed) _controller.add(event);
        }
        await _demand();
      }
      if (_lossNotice case final notice? when !_closed && !_source.drained) _controller.add(notice);
    } on Object catch (error, trace) {
      if (!_closed) _controller.addError(error, trace);
    } finally {
      _source.cancel();
      unawaited(_controller.close());
    }
  }
}
