using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A buffer that grows with a batch. Between batches, a large array is referenced weakly: a busy store reuses it, and an idle store loses it at the
/// next full GC. Allocating an array for each batch would cause a full GC every few batches. Only the writer uses this class.
/// </summary>
internal sealed class GrowableBatchBuffer
{
    private const int SmallBufferBytesMax = 1 << 20;

    private readonly WeakReference<byte[]?> _largeBuffer = new(null);
    private byte[] _smallBuffer = [];

    public byte[] Bytes { get; private set; } = [];

    /// <summary>Returns space after the used bytes, and preserves those bytes if the buffer grows.</summary>
    public Span<byte> Reserve(int usedBytes, int extraBytes)
    {
        if (usedBytes + extraBytes > Bytes.Length)
            Grow(usedBytes, usedBytes + extraBytes);
        return Bytes.AsSpan(usedBytes, extraBytes);
    }

    /// <summary>Ends the batch. Its bytes must not be read afterwards.</summary>
    public void ResetToSmallBuffer() => Bytes = _smallBuffer;

    private void Grow(int usedBytes, int length)
    {
        if (length <= SmallBufferBytesMax || !_largeBuffer.TryGetTarget(out byte[]? grownBuffer) || grownBuffer.Length < length)
            grownBuffer = GC.AllocateUninitializedArray<byte>((int)BitOperations.RoundUpToPowerOf2((uint)length));
        Bytes.AsSpan(0, usedBytes).CopyTo(grownBuffer);
        Bytes = grownBuffer;
        if (grownBuffer.Length > SmallBufferBytesMax)
            _largeBuffer.SetTarget(grownBuffer);
        else
            _smallBuffer = grownBuffer;
    }
}
