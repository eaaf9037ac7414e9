using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>Validates the keys that callers pass, and converts bounds and prefixes to the engine's forms.</summary>
internal static class LocalKeys
{
    // In the engine's ranges, a single zero byte means that there is no end.
    private static readonly byte[] NoEnd = [0];

    public static void Validate(ReadOnlySpan<byte> key) => MvccStore.ValidateKeyAndValueSize(key, default);

    /// <summary>Returns the keys from <paramref name="from"/> up to, but not including, <paramref name="to"/>. An empty bound is open.</summary>
    public static KeyInterval Between(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        // No key is less than a single zero byte, so that end selects nothing.
        return to.SequenceEqual(NoEnd)
            ? new KeyInterval(new byte[] { 1 }, new byte[] { 1 })
            : new KeyInterval(from.ToArray(), to.IsEmpty ? NoEnd : to.ToArray());
    }

    public static KeyInterval WithPrefix(ReadOnlySpan<byte> prefix) => new(prefix.ToArray(), EndOfPrefix(prefix));

    public static byte[] EndOfPrefix(ReadOnlySpan<byte> prefix)
    {
        byte[] end = prefix.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
            return NoEnd;
        end[^1]++;
        return end;
    }
}
