using RaftKv.Coordination;
using RaftKv.Housekeeping;
using RaftKv.Records;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>What a log entry asks of the store. The family is closed.</summary>
internal abstract class StoreCommand
{
    private protected StoreCommand()
    {
    }

    /// <summary>Whether it may make the store larger for long: refused while an alarm is on.</summary>
    public virtual bool TakesRoom => false;

    /// <summary>Called when the command was answered and whoever sent it looks at it no more.</summary>
    public virtual void Answered()
    {
        // Most are left to the collector.
    }
}

/// <summary>Runs a put that is sent by itself, as most are; the object serves the next one.</summary>
internal sealed class PutCommand : StoreCommand
{
    public PutOperation Operation { get; } = new(default, default, PutOptions.Default);

    public override bool TakesRoom => true;

    public static PutCommand Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options)
    {
        PutCommand command = Spares<PutCommand>.Take();
        command.Operation.Set(key, value, options ?? PutOptions.Default);
        return command;
    }

    public override void Answered()
    {
        Operation.Set(default, default, PutOptions.Default);
        Spares<PutCommand>.GiveBack(this);
    }
}

/// <summary>Runs a put, a deletion or a transaction.</summary>
internal sealed class OperationCommand(Operation operation) : StoreCommand
{
    public Operation Operation => operation;

    public override bool TakesRoom => operation.Puts;
}

/// <summary>Gives up history before a revision.</summary>
internal sealed class CompactCommand(long revision) : StoreCommand
{
    public long Revision => revision;
}

/// <summary>Grants a lease.</summary>
/// <param name="lease">Its id.</param>
/// <param name="timeToLive">How long it lives without being kept alive, in milliseconds.</param>
internal sealed class GrantLeaseCommand(long lease, long timeToLive) : StoreCommand
{
    public long Lease => lease;

    public long TimeToLive => timeToLive;

    public override bool TakesRoom => true;
}

/// <summary>Ends a lease, and deletes its keys.</summary>
internal sealed class RevokeLeaseCommand(long lease) : StoreCommand
{
    public long Lease => lease;
}

/// <summary>
/// Replicates the remaining times of some leases and, from format 6 on, the cluster's clock. It takes effect only in the term in which the leader
/// measured them, because another leader may have renewed the leases since.
/// </summary>
internal sealed class ReadLeasesCommand(long term, IReadOnlyList<LeaseReading> readings, ClockReading? clock = null) : StoreCommand
{
    public ClockReading? Clock => clock;

    public long Term => term;

    public IReadOnlyList<LeaseReading> Readings => readings;
}

/// <summary>Changes records, all or none.</summary>
internal sealed class ChangeRecordsCommand(IReadOnlyList<RecordChange> changes) : StoreCommand
{
    public IReadOnlyList<RecordChange> Changes => changes;
}

/// <summary>Puts blobs as they are, or deletes those without a value: what the end of a former log did to leases and records.</summary>
/// <remarks>It stands only where a cluster was founded with such a log, in which no build has a part that does not know it.</remarks>
internal sealed class PlaceBlobsCommand(IReadOnlyList<PlacedBlob> blobs) : StoreCommand
{
    public IReadOnlyList<PlacedBlob> Blobs => blobs;
}

/// <summary>Turns an alarm on or off.</summary>
/// <param name="alarm">The alarm.</param>
/// <param name="isOver">Whether it is over.</param>
internal sealed class ChangeAlarmCommand(StoreAlarm alarm, bool isOver) : StoreCommand
{
    public StoreAlarm Alarm => alarm;

    public bool IsOver => isOver;
}

/// <summary>Adds a piece of a backup to a store that has never held a key.</summary>
/// <param name="source">Names what is restored; the same in all pieces.</param>
/// <param name="offset">How many bytes came before.</param>
/// <param name="piece">The next bytes of a stream of <see cref="BackupEntry"/>, cut anywhere.</param>
internal sealed class LoadCommand(ReadOnlyMemory<byte> source, long offset, ReadOnlyMemory<byte> piece) : StoreCommand
{
    public ReadOnlyMemory<byte> Source => source;

    public long Offset => offset;

    public ReadOnlyMemory<byte> Piece => piece;
}
