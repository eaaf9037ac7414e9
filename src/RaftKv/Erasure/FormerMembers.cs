using System.Globalization;
using System.Text;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Erasure;

/// <summary>The records of the members that were removed automatically. A record is ignored while its member is back in the cluster.</summary>
internal sealed class FormerMembers(IRaftNode node, StoreRecords records)
{
    /// <summary>The most members that are recorded individually. Each rollout of pods without volumes adds some.</summary>
    public const int CountMax = 1000;

    private const string Folder = "raftkv/former-members/";

    // This many deletions fit the smallest request limit.
    private const int DeletionsAtOnce = 8;

    private long _trimmedAt = -1;

    public static RecordChange Add(NodeId member, string? address) => new() { Name = NameOf(member), Value = KeyRange.Bytes(address ?? "") };

    public static IEnumerable<FormerMember> Read(MvccReadTransaction view)
    {
        byte[] prefix = BlobNames.Record(KeyRange.Bytes(Folder));
        foreach (NamedBlob blob in view.ListBlobs(prefix, default, int.MaxValue))
        {
            string address = Encoding.UTF8.GetString(StoredRecords.Read("", blob.Value).Value.Span);
            if (long.TryParse(blob.Name.Span[prefix.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out long id))
                yield return new FormerMember { NodeId = new NodeId(id), Address = address.Length == 0 ? null : address };
        }
    }

    public Task DismissAsync(IEnumerable<NodeId> members, CancellationToken cancellationToken) =>
        DeleteAsync([.. members.Distinct().Select(NameOf)], cancellationToken);

    /// <summary>On the leader, replaces the oldest records with one that represents them all, if the members have changed. Does not block.</summary>
    public void Trim(RaftNodeStatus status)
    {
        long changedAt = status.Raft.ConfigurationIndex.Value;
        if (status.Applied.Value >= changedAt && Interlocked.Exchange(ref _trimmedAt, changedAt) != changedAt)
            node.ContinueRead(() => _ = TrimAsync());
    }

    private static string NameOf(NodeId member) => Folder + member.Value.ToString(CultureInfo.InvariantCulture);

    private async Task TrimAsync()
    {
        try
        {
            RecordChange earlier = Add(NodeId.None, address: null);
            string[] surplus = [.. (await records.ListAsync(Folder, serializable: true).InPlace()).Where(record => record.Name != earlier.Name)
                .OrderByDescending(static record => record.Version).Skip(CountMax).Select(static record => record.Name)];
            if (surplus.Length == 0)
                return;
            await records.ChangeAsync([earlier]).InPlace();
            await DeleteAsync(surplus, CancellationToken.None).InPlace();
        }
        catch (RaftKvException)
        {
            // The records are trimmed after the next change of the members.
        }
    }

    private async Task DeleteAsync(string[] names, CancellationToken cancellationToken)
    {
        foreach (RecordChange[] deletions in names.Select(static name => new RecordChange { Name = name, IsDeletion = true }).Chunk(DeletionsAtOnce))
            await records.ChangeAsync(deletions, cancellationToken).InPlace();
    }
}
