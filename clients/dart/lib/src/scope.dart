import 'dart:async';

const _maxTimer = Duration(days: 24);

/// Caps a user's timeout, because a browser would run a longer timer at once.
Duration timerDelay(Duration limit) => limit > _maxTimer ? _maxTimer : limit;

/// The lifetime of a client or a stream. Cancelling it ends the waits within it.
final class Scope {
  Scope([Scope? parent]) {
    _detach = parent?.onCancel(cancel);
  }

  final _callbacks = <Object, void Function()>{};
  void Function()? _detach;
  var _cancelled = false;

  bool get cancelled => _cancelled;

  /// Runs [callback] on cancellation, or now if that has happened. The result unregisters it.
  void Function() onCancel(void Function() callback) {
    final key = Object();
    if (_cancelled) {
      callback();
    } else {
      _callbacks[key] = callback;
    }
    return () => _callbacks.remove(key);
  }

  void cancel() {
    if (_cancelled) return;
    _cancelled = true;
    _detach?.call();
    for (final callback in [..._callbacks.values]) {
      callback();
    }
    _callbacks.clear();
  }

  /// The result of [future], or null after [limit] or on cancellation.
  Future<T?> wait<T>(Duration limit, [Future<T>? future]) {
    final result = Completer<T?>();
    void finish([T? value]) => result.isCompleted ? null : result.complete(value);
    void fail(Object error, StackTrace trace) => result.isCompleted ? null : result.completeError(error, trace);
    final timer = Timer(timerDelay(limit), finish);
    final detach = onCancel(finish);
    unawaited(future?.then(finish, onError: fail));
    return result.future.whenComplete(() {
      timer.cancel();
      detach();
    });
  }
}
