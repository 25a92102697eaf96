import 'caller.dart';
import 'errors.dart';
import 'feed.dart';
import 'resuming_stream.dart';
import 'values.dart';
import 'wire.dart';

const _service = '/troupe.messaging.v1.StatePoolService';

/// A change at a path, which is a list of object keys from the outside in.
final class StateOperation {
  /// Creates missing objects on the way.
  StateOperation.set(List<String> path, Object? value)
    : this._(path, 'set_json', encodeValue('value', value, forPool: true));

  /// Removes the value at [path].
  StateOperation.remove(List<String> path) : this._(path, 'remove', true);

  /// A missing value counts as 0.
  StateOperation.add(List<String> path, num amount) : this._(path, 'add_json', encodeValue('amount', amount));

  StateOperation._(List<String> path, String kind, Object operand)
    : _json = {
        'path': [...path],
        kind: operand,
      };

  final Json _json;
}

final class StateValue {
  StateValue._(Fields state)
    : version = state.uint64('version'),
      exists = state.string('json').isNotEmpty,
      value = decodeValue(state.string('json'));

  /// The version of the whole pool.
  final BigInt version;

  /// Tells a missing value from the JSON `null`.
  final bool exists;
  final Object? value;
}

/// `sums` has an item for each operation, which is null unless it adds.
typedef StateUpdate = ({BigInt version, List<Object?> sums});

/// A durable JSON object with atomic updates. The empty path is the whole document.
final class StatePool {
  StatePool(this._caller, this.name);

  final Caller _caller;
  final String name;

  /// Returns false, and changes nothing, if the pool exists. The quota is 512 KiB by default, and at most 64 MiB.
  Future<bool> create({Map<String, Object?> initial = const {}, int? quotaBytes, CallOptions? options}) async {
    final request = {
      'pool': name,
      'initial_json': encodeValue('initial', initial, forPool: true),
      'quota_bytes': ?quotaBytes?.toString(),
    };
    return (await _caller.write('$_service/CreateStatePool', request, options)).flag('created');
  }

  /// Returns the new quota, for which 0 means 512 KiB. It must hold the document.
  Future<int> setQuota(int quotaBytes, {CallOptions? options}) async {
    final request = {'pool': name, 'quota_bytes': '$quotaBytes'};
    return (await _caller.write('$_service/SetStatePoolQuota', request, options)).uint64('quota_bytes').toInt();
  }

  /// Returns whether the pool existed.
  Future<bool> delete({CallOptions? options}) async =>
      (await _caller.write('$_service/DeleteStatePool', {'pool': name}, options)).flag('deleted');

  /// Reads the value at [path], or the whole document if that is empty.
  Future<StateValue> get(List<String> path, {CallOptions? options}) async =>
      StateValue._(await _caller.call('$_service/GetState', _locate(path), options));

  /// Applies all operations in order, or none. With [ifVersion], the pool must have that version.
  Future<StateUpdate> update(Iterable<StateOperation> operations, {BigInt? ifVersion, CallOptions? options}) async {
    // On the wire, 0 would make the update unconditional.
    if (ifVersion == BigInt.zero) throw const RequestException(Code.failedPrecondition, 'a pool never has version 0');
    final request = {
      'pool': name,
      'operations': [for (final each in operations) each._json],
      'if_version': ?ifVersion?.toString(),
    };
    final updated = await _caller.write('$_service/UpdateState', request, options);
    return (version: updated.uint64('version'), sums: updated.list<String>('sums_json').map(decodeValue).toList());
  }

  /// The value at the path, and again when it has changed. A slow listener may miss values, but not the latest.
  ///
  /// It ends with a [NotFoundException] when the pool is deleted.
  Stream<StateValue> watch(List<String> path, {CallOptions? options}) {
    final source = ResumingStream(
      _caller,
      '$_service/WatchState',
      _locate(path),
      options,
      isOpen: (response) => response.uint64('version') != BigInt.zero,
      duplex: false,
    );
    String? last;
    return Feed(source, openOnListen: true, (response) {
      // A reconnection sends the value again.
      if (!source.isOpen(response) || response.string('json') == last) return const <StateValue>[];
      last = response.string('json');
      return [StateValue._(response)];
    }).stream;
  }

  Json _locate(List<String> path) => {
    'pool': name,
    'path': [...path],
  };
}
