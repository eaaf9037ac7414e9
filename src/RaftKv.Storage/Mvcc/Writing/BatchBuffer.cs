using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A buffer that grows with a batch. Between batches, a large array is referenced weakly: a busy store reuses it, and an idle store loses it at the
/// next full GC. Allocating an array for each batch would cause a full GC every few batches. Only the writer uses this class.
/// </summary>
internal sealed class BatchBuffer
{
    private const int SmallBytesMax = 1 << 20;

    private readonly WeakReference<byte[]?> _large = new(null);
    private byte[] _small = [];

    public byte[] Bytes { get; private set; } = [];

    /// <summary>Returns space after the used bytes, and preserves those bytes if the buffer grows.</summary>
    public Span<byte> Reserve(int used, int extraBytes)
    {
        if (used + extraBytes > Bytes.Length)
            Grow(used, used + extraBytes);
        return Bytes.AsSpan(used, extraBytes);
    }

    /// <summary>Ends the batch. Its bytes must not be read afterwards.</summary>
    public void Release() => Bytes = _small;

    private void Grow(int used, int length)
    {
        if (length <= SmallBytesMax || !_large.TryGetTarget(out byte[]? grown) || grown.Length < length)
            grown = GC.AllocateUninitializedArray<byte>((int)BitOperations.RoundUpToPowerOf2((uint)length));
        Bytes.AsSpan(0, used).CopyTo(grown);
        Bytes = grown;
        if (grown.Length > SmallBytesMax)
            _large.SetTarget(grown);
        else
            _small = grown;
    }
}
