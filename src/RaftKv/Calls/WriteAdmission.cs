using RaftKv.Commands;
using RaftKv.Housekeeping;

namespace RaftKv.Calls;

/// <summary>
/// Rejects writes that would grow the store while it is full or an alarm is active, before they use a log entry. If this member lags and misses an
/// alarm, the state machine rejects the write when it is applied.
/// </summary>
/// <param name="machine">The state machine.</param>
/// <param name="bytesMax">The maximum size of the store, or 0 for no limit.</param>
internal sealed class WriteAdmission(KeyValueStateMachine machine, long bytesMax)
{
    private readonly long _reserve = bytesMax - QuotaOf(bytesMax);

    /// <summary>Returns the size at which puts are rejected. The rest is reserved for deletes, compaction and writes in flight.</summary>
    public static long QuotaOf(long bytesMax) => bytesMax - (bytesMax / 8);

    /// <summary>Whether the store has reached its quota.</summary>
    public bool IsFull => bytesMax > 0 && machine.Store.UsedBytes >= bytesMax - _reserve;

    /// <summary>Whether <see cref="Admit"/> rejects puts.</summary>
    public bool RefusesPuts => machine.IsOpen && (machine.Alarms.Count > 0 || IsFull);

    /// <summary>Whether the store is far enough below its quota to clear the alarm. The margin keeps the alarm from flapping.</summary>
    public bool HasRoom => bytesMax == 0 || machine.Store.UsedBytes < bytesMax - _reserve - (_reserve / 2);

    /// <exception cref="RaftKvException">The command is rejected, and was not proposed.</exception>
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
