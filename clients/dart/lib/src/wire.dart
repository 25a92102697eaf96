import 'dart:convert';
import 'dart:math';
import 'dart:typed_data';

import 'errors.dart';

typedef Json = Map<String, Object?>;

/// A message from a node, in protobuf's JSON form, which omits fields that have their default value.
extension type const Fields(Json json) {
  static const empty = Fields({});

  bool flag(String name) => json[name] == true;
  int number(String name) => json[name] as int? ?? 0;
  String string(String name) => json[name] as String? ?? '';
  String? optionalString(String name) => string(name).isEmpty ? null : string(name);
  Uint8List bytes(String name) => base64.decode(string(name));
  int int64(String name) => int.parse('${json[name] ?? 0}');
  BigInt uint64(String name) => _parseUint64('${json[name] ?? 0}');
  Fields? message(String name) => json[name] as Fields?;
  List<T> list<T>(String name) => (json[name] as List<Object?>? ?? const []).cast<T>();
}

// `BigInt.parse` is far slower than `int.parse`, which is exact for 15 digits on every platform.
BigInt _parseUint64(String digits) => digits.length <= 15 ? BigInt.from(int.parse(digits)) : BigInt.parse(digits);

Never invalid(String message) => throw RequestException(Code.invalidArgument, message);

/// Whether a node or its topic has rejected a request for its contents, so that nothing was done.
bool isInvalidRequest(Object? error) => switch (error) {
  RequestException(:final code) ||
  ApplicationException(:final code) => code == Code.invalidArgument || code == Code.outOfRange,
  _ => false,
};

final _loneSurrogate = RegExp(r'[\ud800-\udfff]', unicode: true);

bool isUnicode(String text) => !text.contains(_loneSurrogate);

/// Unlike `utf8.decode`, this keeps a byte order mark.
String decodeText(Uint8List bytes) {
  // The decoder drops only the first.
  final marked = bytes.length >= 3 && bytes[0] == 0xef && bytes[1] == 0xbb && bytes[2] == 0xbf;
  return utf8.decode(marked ? [0xef, 0xbb, 0xbf, ...bytes] : bytes);
}

/// The bytes of a request's field, as base64.
final class EncodedBytes {
  EncodedBytes._(this.text);

  final String text;
}

EncodedBytes encodeBytes(List<int> bytes) {
  if (bytes is! Uint8List && bytes.any((byte) => byte < 0 || byte > 255)) {
    invalid('bytes must be from 0 to 255; encode text with utf8.encode');
  }
  return EncodedBytes._(base64.encode(bytes));
}

/// About the encoded size of a message that has only strings and bytes.
int sizeOf(Json message) =>
    message.values.fold(0, (sum, field) => sum + (field is EncodedBytes ? field.text : field! as String).length);

/// Compiled to JavaScript, an [int] is a floating-point number, and is exact only below 2^53.
const intIsDouble = identical(0, 0.0);

bool fitsInt(BigInt value) => intIsDouble ? value.abs().bitLength <= 53 : value.isValidInt;

/// Refuses a number that may have been rounded.
BigInt exactInt(String name, int value) => value.isFinite && fitsInt(BigInt.from(value))
    ? BigInt.from(value)
    : invalid('$name must have at most 53 bits, because a larger int is not exact in a browser');

/// Rounds up, because 0 often means "never" or "the default".
int milliseconds(String name, Duration duration) {
  if (duration.isNegative) invalid('$name must not be negative, and is $duration');
  return duration.inMilliseconds + (duration.inMicroseconds % 1000 == 0 ? 0 : 1);
}

// It asks the operating system or the browser for each number, so a snapshot of the process copies no state of it.
final _random = Random.secure();

BigInt _randomUint32() => BigInt.from(_random.nextInt(0x100000000));

BigInt randomUint64() => _randomUint32() << 32 | _randomUint32();

/// 16 random bytes, as base64.
String randomId() => base64.encode([for (var i = 0; i < 16; i++) _random.nextInt(256)]);
