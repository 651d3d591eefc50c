"""The checksum of the log, of snapshots and of the frames between nodes."""


def _remainder(value):
    for _ in range(8):
        value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return value


TABLE = [_remainder(byte) for byte in range(256)]


def crc32c(data, former=0):
    crc = former ^ 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ TABLE[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF
