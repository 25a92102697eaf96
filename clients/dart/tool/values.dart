/// The argument and the reply of `exchange`.
library;

import 'dart:convert';

final ownValues = <String, Object?>{
  'text': 'é<😀>',
  'count': BigInt.two.pow(53) + BigInt.one,
  'ratio': 2.0,
  'note': null,
  'tags': <String>[],
  'totals': <String, int>{},
  'at': DateTime.utc(2030, 1, 31, 12, 0, 0, 123, 456).toIso8601String(),
  'price': '1.50',
  'id': '00000000-0000-0000-0000-00000000000a',
  'data': base64.encode([0xff, 0xfe]),
};

Map<String, Object?> summaryOf(Object? received) {
  final values = received! as Map<String, Object?>;
  return {
    ...values,
    'count': '${values['count']}',
    'items': [...?values['tags'] as List<Object?>?, ...?(values['totals'] as Map<String, Object?>?)?.keys].length,
    'at_ms': DateTime.parse(values['at']! as String).millisecondsSinceEpoch,
  };
}
