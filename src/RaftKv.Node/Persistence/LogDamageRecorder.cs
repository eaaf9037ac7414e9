using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>
/// Records, as soon as the log is opened, which groups may have lost data to damage. Later writes would hide the evidence from the next start.
/// </summary>
internal static class LogDamageRecorder
{
    /// <summary>The state of this pseudo-group is an 8-byte number, and 1 byte that is 1 if the previous log was quarantined (renamed).</summary>
    public const long MarkerWalGroupId = long.MaxValue;

    private const int MarkerBytes = 9;

    /// <summary>Marks the groups that may have lost an unknown amount of data, and records whether a whole group may have been lost.</summary>
    /// <param name="log">The log, just opened.</param>
    /// <param name="incarnationEpoch">A random number for this opening of the log.</param>
    /// <param name="hasQuarantinedFiles">Whether quarantined (renamed) log files still exist.</param>
    /// <exception cref="Storage.StorageException">The log cannot be written.</exception>
    public static void RecordPossibleDataLoss(WriteAheadLog log, long incarnationEpoch, bool hasQuarantinedFiles)
    {
        bool isNewLog = log.Groups.Count == 0;
        WalBatch batch = new();
        foreach (long walGroupId in log.Recovery.DoubtfulGroups.Where(walGroupId => walGroupId != MarkerWalGroupId))
        {
            ReadOnlyMemory<byte> encodedState = log.State(walGroupId);
            PersistedGroupState? state = encodedState.IsEmpty
                ? new PersistedGroupState(default, LogPosition.Zero, Configuration.Empty)
                : PersistedGroupState.Decode(encodedState.Span);
            if (state is { MayHaveLostData: false })
                batch.SetState(walGroupId, (state with { MayHaveLostData = true }).Encode());
        }
        bool isLogLost = hasQuarantinedFiles && (isNewLog || WasPreviousLogQuarantined(log));
        if (log.Recovery.MayLackGroups || isLogLost != WasPreviousLogQuarantined(log))
        {
            Span<byte> marker = stackalloc byte[MarkerBytes];
            BinaryPrimitives.WriteInt64LittleEndian(marker, incarnationEpoch);
            marker[^1] = isLogLost ? (byte)1 : (byte)0;
            batch.SetState(MarkerWalGroupId, marker);
        }
        log.Append(batch);
    }

    /// <summary>Whether an earlier log was quarantined as unreadable. It may have contained a group that this log lacks.</summary>
    internal static bool WasPreviousLogQuarantined(WriteAheadLog log) =>
        log.State(MarkerWalGroupId) is { Length: MarkerBytes } marker && marker.Span[^1] == 1;

    /// <summary>Returns the epoch for a group that is not in the log. It changes after any damage that may have destroyed a whole group.</summary>
    internal static long EpochForNewGroup(WriteAheadLog log)
    {
        ReadOnlyMemory<byte> marker = log.State(MarkerWalGroupId);
        return marker.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(marker.Span);
    }
}
