namespace RaftKv.Storage.Pages;

/// <summary>CRC-32C as the checksum of pages, meta pages and overflow runs.</summary>
internal static class PageChecksum
{
    /// <summary>Computes a checksum for a pointer. It is never 0, which in a pointer means "not written yet".</summary>
    public static uint Compute(ReadOnlySpan<byte> bytes) => Finish(Append(uint.MaxValue, bytes));

    /// <summary>Adds bytes to a running checksum, whose initial value is all ones.</summary>
    public static uint Append(uint runningChecksum, ReadOnlySpan<byte> bytes) => ~Crc32C.Compute(~runningChecksum, bytes);

    /// <summary>Finalizes a running checksum.</summary>
    public static uint Finish(uint runningChecksum)
    {
        uint crc = ~runningChecksum;
        return crc == 0 ? uint.MaxValue : crc;
    }
}
