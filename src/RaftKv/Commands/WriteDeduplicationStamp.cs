using RaftKv.Machine;

namespace RaftKv.Commands;

/// <summary>Identifies a write, so that it is applied only once even if it is retried.</summary>
/// <param name="SessionId">The session; 0 for a write without one.</param>
/// <param name="Slot">The write's slot in the session. Each write in flight has its own.</param>
/// <param name="Sequence">The number of writes that have used the slot, including this one.</param>
/// <param name="CreatesSession">Whether the write creates the session if it does not exist.</param>
internal readonly record struct WriteDeduplicationStamp(long SessionId, int Slot, long Sequence, bool CreatesSession)
{
    /// <summary>The maximum size of a stamp in a command.</summary>
    public const int EncodedBytesMax = 24;

    /// <summary>The maximum number of writes in flight in one session. It is far above what a member accepts at a time.</summary>
    public const int InFlightWritesMax = 1 << 17;
}
