using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>An inline copy of a short key, which avoids allocating an array.</summary>
[InlineArray(BytesMax)]
internal struct InlineKeyBuffer
{
    /// <summary>The capacity, which is enough for most keys.</summary>
    public const int BytesMax = 64;

    private byte _firstByte;

    /// <summary>Copies the key. Does nothing if the key is too long.</summary>
    public void CopyFrom(ReadOnlySpan<byte> key)
    {
        if (key.Length <= BytesMax)
            key.CopyTo(this);
    }
}
