using System.Numerics;

namespace RaftKv.Storage.Trees;

/// <summary>Recognizes short values that are already compressed or encrypted. A failed attempt to compress one costs more than storing it.</summary>
internal static class RandomDataDetector
{
    private const int SampleCount = 128;

    // LZ4 skips ahead in longer values that do not compress.
    private const int InspectedValueBytesMax = 8 << 10;

    // 128 random bytes have about 101 different values. Text and padded data have fewer, and counters have more.
    private const int DistinctBytesMin = 93;
    private const int DistinctBytesMax = 112;

    public static bool LooksRandom(ReadOnlySpan<byte> value)
    {
        if (value.Length is < SampleCount or > InspectedValueBytesMax)
            return false;
        Span<ulong> seenBytesBitmap = [0, 0, 0, 0];
        for (int i = 0; i < SampleCount; i++)
        {
            byte sample = value[i * value.Length / SampleCount];
            seenBytesBitmap[sample >> 6] |= 1UL << sample;
        }
        int distinctByteCount = 0;
        foreach (ulong bits in seenBytesBitmap)
            distinctByteCount += BitOperations.PopCount(bits);
        return distinctByteCount is >= DistinctBytesMin and <= DistinctBytesMax;
    }
}
