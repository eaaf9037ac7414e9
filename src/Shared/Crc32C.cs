using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

// RaftKv.Node sees the internals of both Raft and Storage, so their copies need different names.
#if RAFT_CORE
namespace RaftKv.Raft;
#else
namespace RaftKv;
#endif

/// <summary>Computes CRC-32C (Castagnoli), with the CPU's instruction where available.</summary>
/// <remarks>
/// The instruction has a latency of three cycles but a throughput of one per cycle, so long inputs are processed in three interleaved lanes. A table
/// shifts each lane's CRC past the following lane. This works because appending zeros is a linear map of the CRC (Gueron, Kounavis: Fast CRC
/// computation for iSCSI polynomial using CRC32 instruction, 2010). The code is fully optimized from the first call, because a process starts by
/// reading its whole log. This file is compiled into each assembly that needs it, so that they need no common dependency.
/// </remarks>
internal static class Crc32C
{
    private const int LaneBytes = 512;
    private const int LaneWords = LaneBytes / sizeof(ulong);

    private static readonly uint[] LaneShiftTable = BuildLaneShiftTable();

    /// <summary>Computes the standard checksum.</summary>
    public static uint Compute(ReadOnlySpan<byte> data) => Compute(0, data);

    /// <summary>Computes the checksum with a salt as the initial value. Different salts always give different checksums for the same bytes.</summary>
    /// <remarks>A checksum as the salt continues that checksum: <c>Compute(Compute(a), b)</c> is the checksum of a followed by b.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static uint Compute(uint salt, ReadOnlySpan<byte> data) =>
        Sse42.X64.IsSupported ? Compute<Sse42CrcUpdater>(salt, data) : Compute<PortableCrcUpdater>(salt, data);

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static uint Compute<TUpdater>(uint salt, ReadOnlySpan<byte> data)
        where TUpdater : struct, ICrcUpdater
    {
        uint crc = ~salt;
        while (data.Length >= 3 * LaneBytes)
        {
            crc = UpdateCrcWithThreeLanes<TUpdater>(crc, MemoryMarshal.Cast<byte, ulong>(data[..(3 * LaneBytes)]));
            data = data[(3 * LaneBytes)..];
        }

        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(data))
            crc = TUpdater.Add(crc, word);
        foreach (byte value in data[(data.Length & -sizeof(ulong))..])
            crc = BitOperations.Crc32C(crc, value);
        return ~crc;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static uint UpdateCrcWithThreeLanes<TUpdater>(uint crc, ReadOnlySpan<ulong> words)
        where TUpdater : struct, ICrcUpdater
    {
        ReadOnlySpan<ulong> firstLane = words[..LaneWords];
        ReadOnlySpan<ulong> secondLane = words.Slice(LaneWords, LaneWords);
        ReadOnlySpan<ulong> thirdLane = words.Slice(2 * LaneWords, LaneWords);
        uint secondCrc = 0;
        uint thirdCrc = 0;
        for (int i = 0; i < firstLane.Length && i < secondLane.Length && i < thirdLane.Length; i++)
        {
            crc = TUpdater.Add(crc, firstLane[i]);
            secondCrc = TUpdater.Add(secondCrc, secondLane[i]);
            thirdCrc = TUpdater.Add(thirdCrc, thirdLane[i]);
        }

        return ShiftByOneLane(ShiftByOneLane(crc) ^ secondCrc) ^ thirdCrc;
    }

    private static uint ShiftByOneLane(uint crc) =>
        LaneShiftTable[(byte)crc] ^ LaneShiftTable[256 + (byte)(crc >> 8)]
        ^ LaneShiftTable[512 + (byte)(crc >> 16)] ^ LaneShiftTable[768 + (crc >> 24)];

    /// <summary>Builds the table that advances a CRC over one lane of zeros. It has 256 entries for each of the CRC's four bytes.</summary>
    private static uint[] BuildLaneShiftTable()
    {
        uint[] table = new uint[4 * 256];
        for (int crcByteIndex = 0; crcByteIndex < 4; crcByteIndex++)
        {
            for (uint value = 0; value < 256; value++)
            {
                uint crc = value << (8 * crcByteIndex);
                for (int i = 0; i < LaneWords; i++)
                    crc = BitOperations.Crc32C(crc, 0UL);
                table[(crcByteIndex * 256) + value] = crc;
            }
        }

        return table;
    }

    private interface ICrcUpdater
    {
        static abstract uint Add(uint crc, ulong word);
    }

    // In native code compiled for generic x64, BitOperations checks for SSE 4.2 on every word, which costs more than the instruction.
    private readonly struct Sse42CrcUpdater : ICrcUpdater
    {
        public static uint Add(uint crc, ulong word) => (uint)Sse42.X64.Crc32(crc, word);
    }

    private readonly struct PortableCrcUpdater : ICrcUpdater
    {
        public static uint Add(uint crc, ulong word) =>
            BitOperations.Crc32C(crc, BitConverter.IsLittleEndian ? word : System.Buffers.Binary.BinaryPrimitives.ReverseEndianness(word));
    }
}
