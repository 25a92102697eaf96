/// The JSON of the frames that a client sends. `jsonEncode` would go through base64 character by character, although
/// that has nothing to escape, and so would the check for surrogates and the conversion to UTF-8.
library;

import 'dart:convert';
import 'dart:typed_data';

import 'errors.dart';
import 'wire.dart';

// A node closes the connection, with all its calls, on a frame that is too large or not valid Unicode.
const maxFrameBytes = 6 << 20;
const _maxFrameValues = 250000;
final _loneSurrogate = RegExp(r'(?<!\\)(?:\\\\)*\\ud[89a-f]');

/// Gives UTF-8, or refuses a frame that a node would not accept.
Uint8List encodeFrame(Json frame) {
  final writer = _FrameWriter()..write(frame);
  if (writer.bytes.length <= maxFrameBytes && writer.values <= _maxFrameValues) return writer.bytes.takeBytes();
  throw const RequestException(
    Code.outOfRange,
    'an encoded request may have $maxFrameBytes bytes and $_maxFrameValues values; split it',
    Reason.tooLarge,
  );
}

final class _FrameWriter {
  final bytes = BytesBuilder();
  var values = 0;

  void write(Object? value) {
    values++;
    switch (value) {
      case EncodedBytes():
        _writeAscii('"');
        _writeAscii(value.text);
        _writeAscii('"');
      case Json():
        _writeObject(value);
      case List<Object?>():
        _writeList(value);
      default:
        _writeScalar(value);
    }
  }

  // The keys are the names of the protocol's fields, which need no escaping.
  void _writeObject(Json object) {
    _writeAscii('{');
    for (final (index, name) in object.keys.indexed) {
      _writeAscii(index == 0 ? '"$name":' : ',"$name":');
      write(object[name]);
    }
    _writeAscii('}');
  }

  void _writeList(List<Object?> list) {
    _writeAscii('[');
    for (final (index, item) in list.indexed) {
      if (index > 0) _writeAscii(',');
      write(item);
    }
    _writeAscii(']');
  }

  void _writeScalar(Object? value) {
    final text = jsonEncode(value);
    if (text.contains(r'\ud') && text.contains(_loneSurrogate)) {
      invalid('a name has half a surrogate pair; use valid Unicode');
    }
    bytes.add(utf8.encode(text));
  }

  void _writeAscii(String text) => bytes.add(ascii.encode(text));
}
