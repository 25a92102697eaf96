/// What differs between native programs and browsers. Both libraries have the same names.
library;

export 'platform/native.dart' if (dart.library.js_interop) 'platform/browser.dart';
