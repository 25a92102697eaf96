import 'dart:async';

import 'caller.dart';
import 'errors.dart';
import 'failover.dart';
import 'link.dart';
import 'resuming_stream.dart';
import 'scope.dart';
import 'wire.dart';

const _checkInterval = Duration(seconds: 1);
const _maxBackoff = Duration(seconds: 4);
const _maxDrainingStreams = 4;
const _maxDrainTime = Duration(hours: 1);

/// Keeps a worker on a stream with current credentials.
///
/// A node ends a stream when its credentials expire, which would abandon the running tasks. So a new stream is opened
/// before that, and the old one drained.
final class WorkerStream {
  /// [_handle] gets the responses of all streams, each with the link to which replies must go.
  WorkerStream(this._caller, this._method, this._request, this._name, this._handle) : _scope = Scope(_caller.scope);

  final Caller _caller;
  final String _method;
  final Json _request;
  // For the log.
  final String _name;
  final void Function(Fields, Link) _handle;
  final Scope _scope;
  final _streams = <ResumingStream>{};
  late ResumingStream _current;
  late Future<void> _currentDone;
  var _closing = false;

  /// Completes when all streams have ended, with the error of the newest if it has one.
  late final Future<void> done;

  Future<void> open(CallOptions? options) async {
    try {
      await _start(options);
    } on TroupeException {
      _scope.cancel();
      rethrow;
    }
    done = _followCredentials().then((_) => _currentDone);
  }

  /// Drains all streams, and cancels those that have not ended within [limit].
  Future<void> close(Duration limit) async {
    _closing = true;
    for (final stream in _streams) {
      _drain(stream, forever);
    }
    await _scope.wait<void>(limit);
    _scope.cancel();
  }

  Future<void> _start(CallOptions? options) async {
    final stream = ResumingStream(
      _caller,
      _method,
      _request,
      options,
      isOpen: (response) => response.flag('opened'),
      duplex: true,
      logAs: _name,
      within: _scope,
    );
    await stream.open();
    _streams.add(_current = stream);
    _currentDone = _serve(stream)..ignore();
    if (_closing) _drain(stream, forever);
  }

  Future<void> _serve(ResumingStream stream) async {
    try {
      for (var response = await stream.next(); response != null; response = await stream.next()) {
        _handle(response, stream.link);
      }
    } finally {
      _streams.remove(stream);
      if (_streams.isEmpty) _scope.cancel();
    }
  }

  void _drain(ResumingStream stream, Duration limit) =>
      unawaited(stream.finish(limit, (link) => link.send({'drain': true})));

  Future<void> _followCredentials() async {
    var pause = _checkInterval;
    while (!_scope.cancelled) {
      await _scope.wait<void>(pause);
      final old = _current;
      if (_closing || _streams.length > _maxDrainingStreams || !old.link.outdated) continue;
      try {
        await _start(null);
        _drain(old, _maxDrainTime);
        pause = _checkInterval;
      } on TroupeException catch (error) {
        if (pause == _checkInterval && !_scope.cancelled) {
          _caller.log('$_name keeps its old credentials, and will try again: ${error.message}');
        }
        pause = shorter(pause * 2, _maxBackoff);
      }
    }
  }
}
