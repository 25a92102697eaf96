import 'dart:io';
import 'dart:typed_data';

import '../channel.dart';
import '../scope.dart';
import 'observed_socket.dart';

final class NativeChannel implements Channel {
  NativeChannel(this._uri, this._tls, this._serverName);

  final Uri _uri;
  final SecurityContext? _tls;
  final String? _serverName;
  ObservedSocket? _socket;
  late final WebSocket _webSocket;

  @override
  bool get showsProgress => true;

  @override
  Future<void> open(Scope attempt) async {
    final http = HttpClient()
      ..findProxy = null
      ..connectionFactory = (_, _, _) async {
        // A redirect could lead the token to another host, or out of TLS.
        if (_socket != null) throw const HttpException('the server sent a redirect; give the address of a node');
        final task = await Socket.startConnect(_uri.host, _uri.port);
        attempt.onCancel(task.cancel);
        return ConnectionTask.fromSocket(
          _secure(task, attempt).then((ready) => _socket = ObservedSocket(ready)),
          task.cancel,
        );
      };
    final connected = WebSocket.connect(
      '$_uri',
      protocols: [subprotocol],
      compression: CompressionOptions.compressionOff,
      customClient: http,
    );
    attempt.onCancel(() => http.close(force: true));
    _webSocket = await connected;
    _webSocket.done.ignore();
  }

  @override
  void listen({
    required void Function() onBytes,
    required void Function(Object? data) onFrame,
    required void Function(String cause) onBreak,
  }) {
    _socket!.onBytes = onBytes;
    _webSocket.listen(
      onFrame,
      onError: (Object error) => onBreak('$error'),
      onDone: () => onBreak('it was closed with code ${_webSocket.closeCode} ${_webSocket.closeReason ?? ''}'.trim()),
    );
  }

  @override
  void send(Uint8List frame) => _webSocket.addUtf8Text(frame);

  @override
  void close() => _webSocket.close(WebSocketStatus.normalClosure).ignore();

  @override
  void destroy() => _socket?.destroy();

  Future<Socket> _secure(ConnectionTask<Socket> task, Scope attempt) async {
    var socket = await task.socket;
    socket.setOption(SocketOption.tcpNoDelay, true);
    if (_uri.isScheme('wss')) socket = await SecureSocket.secure(socket, host: _serverName ?? _uri.host, context: _tls);
    if (!attempt.cancelled) return socket;
    socket.destroy();
    throw const SocketException('the attempt was abandoned');
  }
}
