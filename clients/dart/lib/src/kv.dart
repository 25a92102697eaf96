import 'dart:async';
import 'dart:convert';
import 'dart:typed_data';

import 'caller.dart';
import 'errors.dart';
import 'wire.dart';

const _service = '/troupe.kv.v1.KvService';

final class Entry<K> {
  Entry._(this.key, Fields stored)
    : value = stored.bytes('value'),
      version = stored.uint64('version'),
      ttl = stored.int64('ttl_ms') == 0 ? null : Duration(milliseconds: stored.int64('ttl_ms'));

  final K key;
  final Uint8List value;

  /// Grows with each write of the key, and is never reused.
  final BigInt version;

  /// The time that the key has left, if it expires.
  final Duration? ttl;

  /// The value as UTF-8.
  String get text => decodeText(value);
}

/// What must hold for a write to happen. Otherwise it throws a [ConditionFailedException].
final class Condition {
  /// The key must exist.
  const Condition.exists() : _json = const {'exists': true};

  /// The key must not exist.
  const Condition.absent() : _json = const {'exists': false};

  /// The key must have this version.
  Condition.version(BigInt version) : _json = {'version': '$version'};

  /// The key must have exactly this value.
  Condition.value(List<int> value) : _json = {'value': encodeBytes(value)};

  final Json _json;
}

/// Keys and values. Reads are linearizable, and a write takes effect once however often it is retried.
final class Kv<K> {
  Kv(this._caller, this._toBytes, this._fromBytes);

  final Caller _caller;
  final List<int> Function(K) _toBytes;
  final K Function(Uint8List) _fromBytes;

  /// Null if the key does not exist.
  Future<Entry<K>?> get(K key, {CallOptions? options}) async {
    try {
      return Entry._(key, await _caller.call('$_service/Get', {'key': _encode(key)}, options));
    } on NotFoundException {
      return null;
    }
  }

  /// Returns the key's new version.
  Future<BigInt> set(K key, List<int> value, {Condition? condition, Duration? ttl, CallOptions? options}) async {
    final request = {
      'key': _encode(key),
      'value': encodeBytes(value),
      'condition': ?condition?._json,
      'ttl_ms': ?_encodeTtl(ttl),
    };
    return (await _caller.write('$_service/Set', request, options)).uint64('version');
  }

  /// Returns whether the key existed.
  Future<bool> delete(K key, {Condition? condition, CallOptions? options}) async {
    final request = {'key': _encode(key), 'condition': ?condition?._json};
    return (await _caller.write('$_service/Delete', request, options)).flag('deleted');
  }

  /// Returns the sum. [ttl] applies only if this call creates the key.
  ///
  /// In a browser, a sum of more than 53 bits is stored, but throws [Code.outOfRange]. [incrementBig] can return it.
  Future<int> increment(K key, {int by = 1, Duration? ttl, CallOptions? options}) async {
    final sum = await incrementBig(key, exactInt('by', by), ttl: ttl, options: options);
    if (fitsInt(sum)) return sum.toInt();
    throw RequestException(
      Code.outOfRange,
      'the key was incremented to $sum, which an int cannot hold; use incrementBig',
    );
  }

  /// Like [increment], but with 64 bits on every platform.
  Future<BigInt> incrementBig(K key, BigInt by, {Duration? ttl, CallOptions? options}) async {
    final request = {'key': _encode(key), 'by': '$by', 'ttl_ms': ?_encodeTtl(ttl)};
    return BigInt.parse('${(await _caller.write('$_service/Increment', request, options)).json['value'] ?? 0}');
  }

  /// Null removes the TTL. Returns the key's new version.
  Future<BigInt> setTtl(K key, Duration? ttl, {CallOptions? options}) async {
    final request = {'key': _encode(key), 'ttl_ms': ?_encodeTtl(ttl)};
    return (await _caller.write('$_service/SetTtl', request, options)).uint64('version');
  }

  /// The keys with a prefix, in byte order. It is not a snapshot, and the timeout applies to each page. From the
  /// second page on, it fetches the next page while the listener reads the current one.
  ///
  /// [from] is the lowest key, and all keys are below [to], also with [reverse]. An empty one is no bound.
  Stream<Entry<K>> list(
    K prefix, {
    K? from,
    K? to,
    bool reverse = false,
    bool keysOnly = false,
    CallOptions? options,
  }) async* {
    final range = {
      if (from != null) 'from_key': _encode(from),
      if (to != null) 'to_key': _encode(to),
      if (reverse) 'reverse': true,
    };
    final request = {
      'prefix': _encode(prefix),
      if (range.isNotEmpty) 'range': range,
      'keys_only': keysOnly,
      'page_size': 1000,
    };
    Future<Fields> read(String token) => _caller.call('$_service/List', {...request, 'page_token': token}, options);
    var token = '';
    Future<Fields>? ahead;
    do {
      final page = await (ahead ?? read(token));
      final next = page.string('next_page_token');
      // Many readers want only the first page. A page that fails before it is wanted is read again.
      ahead = token.isEmpty || next.isEmpty ? null : read(next);
      unawaited(ahead?.then<void>((_) {}, onError: (_) => ahead = null));
      for (final entry in page.list<Fields>('entries')) {
        yield Entry._(_fromBytes(entry.bytes('key')), entry);
      }
      token = next;
    } while (token.isNotEmpty);
  }

  EncodedBytes _encode(K key) => encodeBytes(_toBytes(key));
}

String? _encodeTtl(Duration? ttl) {
  if (ttl == Duration.zero) invalid('a TTL must be positive; use null for a key that does not expire');
  return ttl == null ? null : '${milliseconds('ttl', ttl)}';
}

List<int> encodeTextKey(String key) =>
    isUnicode(key) ? utf8.encode(key) : invalid('key has half a surrogate pair; use valid Unicode');

String decodeTextKey(Uint8List key) {
  try {
    return decodeText(key);
  } on FormatException {
    invalid('the key ${base64.encode(key)} (in base64) is not UTF-8; list it with binaryKv');
  }
}
