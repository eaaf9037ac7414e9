using Orleans;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>The membership table as it was read from the store.</summary>
internal sealed class StoredMembershipTable
{
    public StoredMembershipTable(MembershipTableSchema schema, IEnumerable<KeyValue> pairs)
    {
        Dictionary<string, KeyValue> pairsByKey = pairs.ToDictionary(static pair => pair.KeyText);
        Rows = [.. pairsByKey.Values.Where(pair => pair.KeyText.StartsWith(schema.RowPrefix, StringComparison.Ordinal)).Select(DecodeRow)];
        KeyValue? storedVersion = pairsByKey.GetValueOrDefault(schema.VersionKey);
        int versionNumber = storedVersion is null ? 0 : RowJsonContext.DeserializeValue(storedVersion, RowJsonContext.Default.Int32);
        Version = new TableVersion(versionNumber, OrleansStoreAdapter.ETagOf(storedVersion?.ModRevision ?? 0));

        VersionedMembershipRow DecodeRow(KeyValue pair)
        {
            MembershipEntry entry = RowJsonContext.DeserializeValue(pair, RowJsonContext.Default.SiloRow).ToEntry();
            KeyValue? heartbeat = pairsByKey.GetValueOrDefault(schema.HeartbeatKey(entry.SiloAddress));
            if (heartbeat is not null && RowJsonContext.DeserializeValue(heartbeat, RowJsonContext.Default.DateTime) is var heartbeatTime
                && heartbeatTime > entry.IAmAliveTime)
                entry.IAmAliveTime = heartbeatTime;
            return new VersionedMembershipRow(
                entry, OrleansStoreAdapter.ETagOf(pair.ModRevision), Math.Max(pair.ModRevision, heartbeat?.ModRevision ?? 0));
        }
    }

    public IReadOnlyList<VersionedMembershipRow> Rows { get; }

    public TableVersion Version { get; }

    /// <summary>The rows of the silos that have not been declared dead.</summary>
    public IEnumerable<VersionedMembershipRow> LiveRows => Rows.Where(static row => row.Entry.Status != SiloStatus.Dead);

    /// <summary>Whether a live silo has written to this store after the given revision.</summary>
    public bool HasSiloWrittenAfter(long heartbeatRequestRevision) => LiveRows.Any(row => row.LastWriteRevision > heartbeatRequestRevision);

    /// <param name="Entry">The row, with the time of its last heartbeat.</param>
    /// <param name="ETag">The row's ETag.</param>
    /// <param name="LastWriteRevision">The revision of the last change to the row or to its heartbeat.</param>
    public sealed record VersionedMembershipRow(MembershipEntry Entry, string ETag, long LastWriteRevision)
    {
        /// <summary>Whether the store was restored after the silo last wrote. Heartbeats keep the row of a running silo recent.</summary>
        public bool PredatesRestore(RestoreRecord restore, long storeRevision) => restore.MayPredateRestore(LastWriteRevision, storeRevision);
    }
}
