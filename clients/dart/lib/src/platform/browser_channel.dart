import 'dart:async';
import 'dart:convert';
import 'dart:js_interop';
import 'dart:typed_data';

import '../channel.dart';
import '../scope.dart';

const _normalClosure = 1000;
// Browsers tell scripts nothing about a failed handshake.
const _hint = "check that it runs, its certificate, and that --websocket-origins allows this page's origin";

final class BrowserChannel implements Channel {
  BrowserChannel(this._uri);

  final Uri _uri;
  _WebSocket? _socket;

  @override
  bool get showsProgress => false;

  @override
  Future<void> open(Scope attempt) async {
    if (_uri.isScheme('wss')) await _settleClientCertificate(attempt);
    if (attempt.cancelled) throw Exception('the attempt was abandoned');
    final opened = Completer<void>();
    void fail() => opened.isCompleted ? null : opened.completeError(Exception(_hint));
    try {
      _socket = _WebSocket('$_uri', subprotocol)
        ..onopen = ((JSAny _) => opened.complete()).toJS
        ..onclose = ((JSAny _) => fail()).toJS;
    } on Object catch (error) {
      // For example, a page from https:// may not open ws://.
      throw Exception('$error');
    }
    await opened.future;
  }

  @override
  void listen({
    required void Function() onBytes,
    required void Function(Object? data) onFrame,
    required void Function(String cause) onBreak,
  }) {
    void onMessage(_Event event) {
      onBytes();
      onFrame(event.data.dartify());
    }

    void onClose(_Event event) => onBreak('it was closed with code ${event.code} ${event.reason}'.trim());
    _socket!
      ..onmessage = Zone.current.bindUnaryCallbackGuarded(onMessage).toJS
      ..onclose = Zone.current.bindUnaryCallbackGuarded(onClose).toJS;
  }

  @override
  void send(Uint8List frame) => _socket!.send(utf8.decode(frame));

  @override
  void close() => _socket?.close(_normalClosure);

  @override
  void destroy() => close();

  /// Nodes ask for an optional client certificate. Chromium cancels a WebSocket that is asked for one, unless an HTTPS
  /// request to that address has already settled which to send, if any.
  Future<void> _settleClientCertificate(Scope attempt) async {
    final controller = _AbortController();
    // A method of JavaScript cannot be torn off.
    // ignore: unnecessary_lambdas
    attempt.onCancel(() => controller.abort());
    final options = _FetchOptions(
      mode: 'no-cors',
      credentials: 'include',
      cache: 'no-store',
      signal: controller.signal,
    );
    try {
      await _fetch('${_uri.replace(scheme: 'https')}', options).toDart;
    } on Object {
      // The response does not matter.
    }
  }
}

// The package has no dependencies, so it declares what it would take from package:web.

@JS('WebSocket')
extension type _WebSocket._(JSObject _) implements JSObject {
  external _WebSocket(String url, String protocol);
  external JSFunction? onopen;
  external JSFunction? onmessage;
  external JSFunction? onclose;
  external void send(String text);
  external void close(int code);
}

extension type _Event._(JSObject _) implements JSObject {
  external JSAny? get data;
  external int get code;
  external String get reason;
}

@JS('AbortController')
extension type _AbortController._(JSObject _) implements JSObject {
  external _AbortController();
  external JSObject get signal;
  external void abort();
}

extension type _FetchOptions._(JSObject _) implements JSObject {
  external _FetchOptions({String mode, String credentials, String cache, JSObject signal});
}

@JS('fetch')
external JSPromise<JSAny?> _fetch(String url, _FetchOptions options);
