using System.Collections.Immutable;
using System.Text;
using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Testing.Backups;

/// <summary>Everything that a restore must bring back, in a form that can be compared.</summary>
/// <param name="Index">The last log entry that the state includes.</param>
/// <param name="Revision">The store's revision.</param>
/// <param name="Keys">Each key's value, and its revisions, version and lease.</param>
/// <param name="Leases">The leases. Null for an intermediate revision of one command, where leases cannot be observed.</param>
/// <param name="Records">The application's records, including the users.</param>
/// <param name="Settings">The library's records that hold settings of the cluster.</param>
internal sealed record ComparableStoreContents(
    long Index, long Revision, ImmutableSortedDictionary<string, (string Value, string Facts)> Keys, string? Leases, string Records, string Settings)
{
    /// <summary>The remaining milliseconds of each lease, as of the last logged reading of the clock.</summary>
    public required Dictionary<long, long> LeaseRemainingMillis { get; init; }

    /// <summary>The milliseconds for which each lease was granted.</summary>
    public required Dictionary<long, long> LeaseTtlMillis { get; init; }

    /// <summary>Whether a lease exists and has keys.</summary>
    public bool HasKeysWithLease(long leaseId) =>
        LeaseRemainingMillis.ContainsKey(leaseId) && Keys.Values.Any(key => key.Facts.EndsWith($" {leaseId}", StringComparison.Ordinal));

    public bool HasSameDataAs(ComparableStoreContents other) =>
        Keys.SequenceEqual(other.Keys) && (Leases, Records, Settings) == (other.Leases, other.Records, other.Settings);

    public static ComparableStoreContents Read(MvccReadTransaction view, long index, long revision = 0)
    {
        Storage.Mvcc.RangeResult allKeys = view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1], Revision = revision });
        ILookup<bool, string> records = view.ListBlobs(BlobNames.ForRecord([]), default, int.MaxValue)
            .Select(static blob => $"{DecodeLatin1(blob.Name[1..])}={Convert.ToHexString(StoredRecordTable.Decode("", blob.Value).Value.Span)}")
            .Where(static record => !record.StartsWith("raftkv/backup", StringComparison.Ordinal)
                && !record.StartsWith("raftkv/restored", StringComparison.Ordinal)
                && !record.StartsWith(SalvagedCopyFinisher.SalvagedRecordName, StringComparison.Ordinal))
            .ToLookup(static record => record.StartsWith("raftkv/", StringComparison.Ordinal));
        ClusterTime clusterTime = ClusterClockRecord.Read(view).Reading.Time;
        List<LeaseChange> leases = LeaseRecord.ReadAll(view);
        return new ComparableStoreContents(
            index,
            revision == 0 ? view.Revision : revision,
            allKeys.Items.ToImmutableSortedDictionary(
                static pair => DecodeLatin1(pair.Key),
                static pair => (DecodeLatin1(pair.Value), $"{pair.CreateRevision} {pair.ModRevision} {pair.Version} {pair.Lease}"),
                StringComparer.Ordinal),
            revision == 0 ? string.Join(' ', leases.Select(static lease => $"{lease.Id}:{lease.Record?.TimeToLiveMillis}")) : null,
            string.Join(' ', records[false]),
            string.Join(' ', records[true]))
        {
            LeaseTtlMillis = leases.ToDictionary(static lease => lease.Id, static lease => lease.Record!.Value.TimeToLiveMillis),
            LeaseRemainingMillis = leases.ToDictionary(
                static lease => lease.Id, lease => lease.Record!.Value.RemainingMillisAt(clusterTime.MillisOnClockOfLease(lease.Id))),
        };
    }

    private static string DecodeLatin1(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);
}
