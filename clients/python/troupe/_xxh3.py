"""XXH3-64 with the default secret and no seed, which the standard library lacks. It follows xxHash's specification."""

import struct

_SECRET = bytes.fromhex(
    "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221"
    "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8"
    "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb"
    "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e"
)
_PRIME32_1, _PRIME32_2, _PRIME32_3 = 0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D
_PRIME64_1, _PRIME64_2, _PRIME64_3 = 0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9
_PRIME64_4, _PRIME64_5 = 0x85EBCA77C2B2AE63, 0x27D4EB2F165667C5
_PRIME_MX1, _PRIME_MX2 = 0x165667919E3779F9, 0x9FB21C651E98DF25
_MASK32, _MASK64 = (1 << 32) - 1, (1 << 64) - 1
_STRIPE_BYTES, _STRIPES_IN_BLOCK = 64, 16

_two_words = struct.Struct("<2Q").unpack_from
_eight_words = struct.Struct("<8Q").unpack_from


def xxh3_64(data: bytes) -> int:
    if len(data) <= 3:
        return _hash_up_to_3(data)
    if len(data) <= 8:
        return _hash_up_to_8(data)
    if len(data) <= 16:
        return _hash_up_to_16(data)
    if len(data) <= 128:
        return _hash_up_to_128(data)
    if len(data) <= 240:
        return _hash_up_to_240(data)
    return _hash_long(data)


def _hash_up_to_3(data: bytes) -> int:
    if data:
        combined = data[-1] | len(data) << 8 | data[0] << 16 | data[len(data) // 2] << 24
        value = combined ^ _number(_SECRET[:4]) ^ _number(_SECRET[4:8])
    else:
        value = _number(_SECRET[56:64]) ^ _number(_SECRET[64:72])
    value = (value ^ value >> 33) * _PRIME64_2 & _MASK64
    value = (value ^ value >> 29) * _PRIME64_3 & _MASK64
    return value ^ value >> 32


def _hash_up_to_8(data: bytes) -> int:
    first, second = _two_words(_SECRET, 8)
    value: int = _number(data[-4:] + data[:4]) ^ first ^ second
    value ^= _rotate_left(value, 49) ^ _rotate_left(value, 24)
    value = value * _PRIME_MX2 & _MASK64
    value = (value ^ (value >> 35) + len(data)) * _PRIME_MX2 & _MASK64
    return value ^ value >> 28


def _hash_up_to_16(data: bytes) -> int:
    secret = _eight_words(_SECRET, 24)
    low = _number(data[:8]) ^ secret[0] ^ secret[1]
    high = _number(data[-8:]) ^ secret[2] ^ secret[3]
    swapped = _number(low.to_bytes(8, "big"))
    return _avalanche(len(data) + swapped + high + _folded_product(low, high))


def _hash_up_to_128(data: bytes) -> int:
    total = len(data) * _PRIME64_1
    for i in range((len(data) + 31) // 32):
        total += _mix(data, 16 * i, 32 * i) + _mix(data, len(data) - 16 * (i + 1), 32 * i + 16)
    return _avalanche(total)


def _hash_up_to_240(data: bytes) -> int:
    total = _avalanche(len(data) * _PRIME64_1 + sum(_mix(data, 16 * i, 16 * i) for i in range(8)))
    total += sum(_mix(data, 16 * i, 16 * (i - 8) + 3) for i in range(8, len(data) // 16))
    return _avalanche(total + _mix(data, len(data) - 16, 119))


def _hash_long(data: bytes) -> int:
    lanes = [_PRIME32_3, _PRIME64_1, _PRIME64_2, _PRIME64_3, _PRIME64_4, _PRIME32_2, _PRIME64_5, _PRIME32_1]
    for stripe in range((len(data) - 1) // _STRIPE_BYTES):
        place = stripe % _STRIPES_IN_BLOCK
        _accumulate(lanes, data, stripe * _STRIPE_BYTES, 8 * place)
        if place == _STRIPES_IN_BLOCK - 1:
            pairs = zip(lanes, _eight_words(_SECRET, 128), strict=True)
            lanes = [(lane ^ lane >> 47 ^ secret) * _PRIME32_1 & _MASK64 for lane, secret in pairs]
    _accumulate(lanes, data, len(data) - _STRIPE_BYTES, 121)
    merged = struct.pack("<8Q", *lanes)
    return _avalanche(len(data) * _PRIME64_1 + sum(_mix(merged, 16 * i, 16 * i + 11) for i in range(4)))


def _accumulate(lanes: list[int], data: bytes, offset: int, secret_offset: int) -> None:
    words, secret = _eight_words(data, offset), _eight_words(_SECRET, secret_offset)
    for i in range(8):
        keyed = words[i] ^ secret[i]
        lanes[i] = (lanes[i] + words[i ^ 1] + (keyed & _MASK32) * (keyed >> 32)) & _MASK64


def _mix(data: bytes, offset: int, secret_offset: int) -> int:
    words, secret = _two_words(data, offset), _two_words(_SECRET, secret_offset)
    return _folded_product(words[0] ^ secret[0], words[1] ^ secret[1])


def _folded_product(left: int, right: int) -> int:
    product = left * right
    return (product & _MASK64) ^ product >> 64


def _avalanche(value: int) -> int:
    value &= _MASK64
    value = (value ^ value >> 37) * _PRIME_MX1 & _MASK64
    return value ^ value >> 32


def _rotate_left(value: int, bits: int) -> int:
    return (value << bits | value >> 64 - bits) & _MASK64


def _number(data: bytes) -> int:
    return int.from_bytes(data, "little")
