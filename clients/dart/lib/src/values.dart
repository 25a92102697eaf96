/// Users' values as JSON. What would not read back as it was written is refused, with the name of its field.
library;

import 'dart:convert';

import 'wire.dart';

// Deeper values would overflow the stack.
const _maxDepth = 1000;
const _maxSafeInteger = 9007199254740991;

// dart:convert has no integers beyond an int, so a BigInt passes through it as a string with this prefix.
final _mark = randomId();
final _markedNumber = RegExp('"${RegExp.escape(_mark)}(-?[\\d.e+]+)"');
final _manyDigits = RegExp(intIsDouble ? r'\d{16}' : r'\d{19}');
final _stringOrNumber = RegExp(r'"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*');
final _identifier = RegExp(r'^[a-zA-Z_]\w*$');

/// Checks a value, and copies it into one that `jsonEncode` writes without loss.
final class _Preparation {
  _Preparation(this._name, this._forPool);

  final String _name;
  final bool _forPool;
  final _path = <Object>[];
  final _ancestors = Set<Object>.identity();

  Object? prepare(Object? value) => switch (value) {
    double(isFinite: false) => _refuse('is $value, which JSON cannot hold'),
    String() when _forPool && !isUnicode(value) => _refuse('has half a surrogate pair; use valid Unicode'),
    // JavaScript would write it as an integer with other digits.
    double() when intIsDouble && value.abs() > _maxSafeInteger => '$_mark${value.toStringAsExponential()}',
    null || bool() || num() || String() => value,
    BigInt() when _forPool && value.bitLength > (value.isNegative ? 63 : 64) => _refuse(
      'has more than 64 bits; store it as a string',
    ),
    BigInt() => '$_mark$value',
    _ => _composite(value),
  };

  Object? _composite(Object value) {
    if (!_ancestors.add(value)) _refuse('refers to an object that contains it');
    if (_ancestors.length > _maxDepth) _refuse('is nested deeper than $_maxDepth levels');
    final copy = switch (value) {
      List<Object?>() => [for (final (index, item) in value.indexed) _member(index, item)],
      Map<Object?, Object?>() => _map(value),
      _ => prepare(_convert(value)),
    };
    _ancestors.remove(value);
    return copy;
  }

  Json _map(Map<Object?, Object?> map) {
    final copy = <String, Object?>{};
    for (final MapEntry(:key, :value) in map.entries) {
      if (key is! String) _refuse('has a key of the type ${key.runtimeType}; use strings');
      if (_forPool && !isUnicode(key)) _refuse('has a key with half a surrogate pair');
      if (copy.containsKey(key)) _refuse('has the key ${jsonEncode(key)} twice');
      copy[key] = _member(key, value);
    }
    return copy;
  }

  Object? _member(Object key, Object? item) {
    _path.add(key);
    final copy = prepare(item);
    _path.removeLast();
    return copy;
  }

  Object? _convert(dynamic value) {
    try {
      // ignore: avoid_dynamic_calls
      return value.toJson();
    } on NoSuchMethodError {
      _refuse('has the type ${value.runtimeType}, which JSON cannot hold; convert it, or give it a toJson method');
    } on Object catch (error) {
      _refuse('cannot be written as JSON: $error');
    }
  }

  Never _refuse(String problem) {
    final steps = _path.take(32).map((key) => _identifier.hasMatch('$key') ? '.$key' : '[${jsonEncode(key)}]');
    invalid('$_name${steps.join()}${_path.length > 32 ? '...' : ''} $problem');
  }
}

/// Encodes a user's value, which may contain a [BigInt] or an object with a `toJson` method. Errors call it [name].
///
/// A node parses the values of a state pool and writes them anew, so [forPool] allows less.
String encodeValue(String name, Object? value, {bool forPool = false}) =>
    jsonEncode(_Preparation(name, forPool).prepare(value)).replaceAllMapped(_markedNumber, (match) => match[1]!);

/// Decodes a user's value. The empty text is null, and an integer that an [int] cannot hold a [BigInt].
Object? decodeValue(String text) {
  if (text.isEmpty) return null;
  if (!text.contains(_manyDigits)) return jsonDecode(text);
  final marked = text.replaceAllMapped(_stringOrNumber, (match) {
    final token = match[0]!;
    final integer = BigInt.tryParse(token);
    return integer != null && !fitsInt(integer) ? '"$_mark$token"' : token;
  });
  return jsonDecode(
    marked,
    reviver: (_, item) => item is String && item.startsWith(_mark) ? BigInt.parse(item.substring(_mark.length)) : item,
  );
}
