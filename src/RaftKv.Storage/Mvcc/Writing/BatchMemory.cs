using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A buffer that grows with a batch. Between batches, a large array is referenced weakly: a busy store reuses it, and an idle store loses it at the
/// next full GC. Allocating an array for each batch would cause a full GC every few batches. Only the writer uses this class.
/// </summary>
internal sealed class BatchMemory
{
    private const int KeptBytesMax = 1 << 20;

    private readonly WeakReference<byte[]?> _large = new(null);
    private byte[] _kept = [];

    public byte[] Bytes { get; private set; } = [];

    /// <summary>Returns space after the used bytes, and preserves those bytes if the buffer grows.</summary>
    public Span<byte> Reserve(int used, int more)
    {
        if (used + more > Bytes.Length)
            Grow(used, used + more);
        return Bytes.AsSpan(used, more);
    }

    /// <summary>Ends the batch. Its bytes must not be read afterwards.</summary>
    public void Release() => Bytes = _kept;

    private void Grow(int used, int length)
    {
        if (length <= KeptBytesMax || !_large.TryGetTarget(out byte[]? grown) || grown.Length < length)
            grown = GC.AllocateUninitializedArray<byte>((int)BitOperations.RoundUpToPowerOf2((uint)length));
        Bytes.AsSpan(0, used).CopyTo(grown);
        Bytes = grown;
        if (grown.Length > KeptBytesMax)
            _large.SetTarget(grown);
        else
            _kept = grown;
    }
}
