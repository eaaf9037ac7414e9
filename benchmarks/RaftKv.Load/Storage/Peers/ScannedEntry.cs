namespace RaftKv.Load.Storage.Peers;

/// <summary>Makes every engine's scan do what the local store's does: copy each key and its value into a new array.</summary>
internal static class ScannedEntry
{
    /// <summary>The last copy. It is kept so that the compiler cannot omit the allocation.</summary>
    public static byte[]? Last { get; private set; }

    /// <summary>Returns the number of bytes copied.</summary>
    public static int Copy(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        byte[] copy = new byte[key.Length + value.Length];
        key.CopyTo(copy);
        value.CopyTo(copy.AsSpan(key.Length));
        Last = copy;
        return copy.Length;
    }
}
