using RaftKv.Commands;
using RaftKv.Housekeeping;

namespace RaftKv.Calls;

/// <summary>
/// Refuses what would make the store larger where that is forbidden, before it costs an entry of the log. What gets by, because the member is behind,
/// is refused when its turn comes.
/// </summary>
/// <param name="machine">The machine.</param>
/// <param name="bytesMax">How large the store may be; 0 for any size.</param>
internal sealed class StoreGuard(KeyValueStateMachine machine, long bytesMax)
{
    private readonly long _reserve = bytesMax - QuotaOf(bytesMax);

    /// <summary>The size from which on puts are refused. The rest is left to deletions, compaction and what was under way.</summary>
    public static long QuotaOf(long bytesMax) => bytesMax - (bytesMax / 8);

    /// <summary>Whether the store takes no more puts.</summary>
    public bool IsFull => bytesMax > 0 && machine.Store.UsedBytes >= bytesMax - _reserve;

    /// <summary>Whether <see cref="Admit"/> refuses puts.</summary>
    public bool RefusesPuts => machine.IsOpen && (machine.Alarms.Count > 0 || IsFull);

    /// <summary>Whether it is so far below its bound that it can take puts again for a while.</summary>
    public bool HasRoom => bytesMax == 0 || machine.Store.UsedBytes < bytesMax - _reserve - (_reserve / 2);

    /// <exception cref="RaftKvException">The command is refused; nothing was sent.</exception>
    public void Admit(StoreCommand command)
    {
        if (!command.TakesRoom || !machine.IsOpen)
            return;
        if (machine.Alarms is [var alarm, ..])
            throw Refusal(alarm.Kind);
        if (IsFull)
            throw Refusal(AlarmKind.NoSpace);
    }

    public static RaftKvException Refusal(AlarmKind kind) => kind == AlarmKind.Corrupt
        ? new("The members hold different states, and no majority agrees. Puts and new leases are rejected until that is resolved.",
            WriteOutcome.NotApplied) { Error = RaftKvError.Storage }
        : new("The store has reached its quota, so puts and new leases are rejected. Delete keys and compact, or raise StoreBytesMax.",
            WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
}
