namespace RaftKv.Coordination;

/// <summary>Rising positions for the IDs of queue items that begin with one revision. It is thread-safe.</summary>
/// <remarks>Many processes can read the same revision. Each of their sequences starts at a random position, so the IDs still differ.</remarks>
internal sealed class EnqueueSequence(long revision)
{
    // Random steps keep the IDs of one revision far enough apart for a bisection to separate them quickly.
    private const long RandomIncrementMask = (1L << 44) - 1;

    private readonly Lock _lock = new();
    private UInt128? _lastPosition;

    public UInt128 NextPosition(long random)
    {
        lock (_lock)
        {
            _lastPosition = _lastPosition + 1 + (ulong)(random & RandomIncrementMask)
                ?? new UInt128((ulong)revision, (ulong)(random & long.MaxValue));
            return _lastPosition.Value;
        }
    }
}
