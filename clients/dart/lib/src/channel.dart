import 'dart:typed_data';

import 'scope.dart';

const subprotocol = 'troupe.v1';

/// A WebSocket, of dart:io or of a browser.
abstract interface class Channel {
  /// Whether it calls `onBytes` while a frame is still on its way.
  bool get showsProgress;

  /// Makes the handshake, or throws an [Exception]. The caller cancels [attempt] when it has stopped waiting.
  Future<void> open(Scope attempt);

  void listen({
    required void Function() onBytes,
    required void Function(Object? data) onFrame,
    required void Function(String cause) onBreak,
  });

  /// Sends a text frame, which is given as UTF-8.
  void send(Uint8List frame);

  /// Starts the closing handshake.
  void close();

  /// Ends it in any state, without waiting for the node.
  void destroy();
}
