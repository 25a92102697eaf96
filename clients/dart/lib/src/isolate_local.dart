// Static variables belong to one isolate, and a message to another isolate does not carry what an Expando has attached.
final _values = Expando<Object>();

/// A value that stays behind when its owner is sent to another isolate. The owner's copy makes its own on first use.
final class IsolateLocal<T extends Object> {
  /// What [_create] captures is sent with the owner.
  IsolateLocal(this._create);

  final T Function() _create;

  T get value => (_values[this] ??= _create()) as T;
}
