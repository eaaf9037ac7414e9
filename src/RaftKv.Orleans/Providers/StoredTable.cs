using Orleans;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>The membership table as it was read from the store.</summary>
internal sealed class StoredTable
{
    public StoredTable(MembershipKeys keys, IEnumerable<KeyValue> pairs)
    {
        Dictionary<string, KeyValue> table = pairs.ToDictionary(static pair => pair.KeyText);
        Rows = [.. table.Values.Where(pair => pair.KeyText.StartsWith(keys.RowPrefix, StringComparison.Ordinal)).Select(ReadRow)];
        KeyValue? version = table.GetValueOrDefault(keys.Version);
        int number = version is null ? 0 : RowJson.Read(version, RowJson.Default.Int32);
        Version = new TableVersion(number, ProviderStore.ETagOf(version?.ModRevision ?? 0));

        Row ReadRow(KeyValue pair)
        {
            MembershipEntry entry = RowJson.Read(pair, RowJson.Default.SiloRow).ToEntry();
            KeyValue? heartbeat = table.GetValueOrDefault(keys.Heartbeat(entry.SiloAddress));
            if (heartbeat is not null && RowJson.Read(heartbeat, RowJson.Default.DateTime) is var time && time > entry.IAmAliveTime)
                entry.IAmAliveTime = time;
            return new Row(entry, ProviderStore.ETagOf(pair.ModRevision), Math.Max(pair.ModRevision, heartbeat?.ModRevision ?? 0));
        }
    }

    public IReadOnlyList<Row> Rows { get; }

    public TableVersion Version { get; }

    /// <summary>The rows of the silos that have not been declared dead.</summary>
    public IEnumerable<Row> LiveRows => Rows.Where(static row => row.Entry.Status != SiloStatus.Dead);

    /// <summary>Whether a live silo has written to this store after the given revision.</summary>
    public bool HasResponse(long callRevision) => LiveRows.Any(row => row.WrittenAt > callRevision);

    /// <param name="Entry">The row, with the time of its last heartbeat.</param>
    /// <param name="ETag">The row's ETag.</param>
    /// <param name="WrittenAt">The revision of the last change to the row or to its heartbeat.</param>
    public sealed record Row(MembershipEntry Entry, string ETag, long WrittenAt)
    {
        /// <summary>
        /// Whether the store was restored after the silo last wrote. A restore raises the revision by far more than it grows between heartbeats.
        /// </summary>
        public bool PredatesRestore(long storeRevision) => storeRevision - WrittenAt >= StoreRecovery.RevisionBump;
    }
}
