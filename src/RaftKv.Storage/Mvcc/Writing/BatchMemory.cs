using System.Numerics;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Bytes that grow with a batch. Between batches a large array is held weakly: a busy store uses it again, and an idle one loses it at the next
/// full collection. Allocating one for each batch would cause such a collection every few batches. Owned by the writer.
/// </summary>
internal sealed class BatchMemory
{
    private const int KeptBytesMax = 1 << 20;

    private readonly WeakReference<byte[]?> _large = new(null);
    private byte[] _kept = [];

    public byte[] Bytes { get; private set; } = [];

    /// <summary>Makes room for more bytes behind those that are used, which stay.</summary>
    public Span<byte> Reserve(int used, int more)
    {
        if (used + more > Bytes.Length)
            Grow(used, used + more);
        return Bytes.AsSpan(used, more);
    }

    /// <summary>The batch is over, and none of its bytes are read any more.</summary>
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
