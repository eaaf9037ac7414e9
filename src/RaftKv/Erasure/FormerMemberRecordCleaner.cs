using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Erasure;

/// <summary>Deletes <see cref="FormerMemberRecords"/> when an operator dismisses their members, or when there are too many.</summary>
internal sealed class FormerMemberRecordCleaner(IRaftNode node, StoreRecords records)
{
    /// <summary>The most members that are recorded individually. Each rollout of pods without volumes adds some.</summary>
    public const int RecordCountMax = 1000;

    // This many deletions fit the smallest request limit.
    private const int DeletionBatchSize = 8;

    private long _trimmedConfigurationIndex = -1;

    public Task DismissAsync(IEnumerable<NodeId> members, CancellationToken cancellationToken) =>
        DeleteAsync([.. members.Distinct().Select(FormerMemberRecords.RecordNameOf)], cancellationToken);

    /// <summary>On the leader, replaces the oldest records with one that represents them all, if the members have changed. Does not block.</summary>
    public void MergeOldestRecordsIfNeeded(RaftNodeStatus status)
    {
        long configurationIndex = status.Raft.ConfigurationIndex.Value;
        if (status.Applied.Value >= configurationIndex
            && Interlocked.Exchange(ref _trimmedConfigurationIndex, configurationIndex) != configurationIndex)
            node.ContinueRead(() => _ = MergeOldestRecordsAsync());
    }

    private async Task MergeOldestRecordsAsync()
    {
        TraceSuppressor.Suppress();
        try
        {
            RecordChange summaryRecord = FormerMemberRecords.CreateRecordChange(NodeId.None, address: null);
            IReadOnlyList<StoreRecord> allRecords = await records.ListAsync(FormerMemberRecords.NamePrefix, serializable: true).InPlace();
            string[] surplusRecordNames = [.. allRecords.Where(record => record.Name != summaryRecord.Name)
                .OrderByDescending(static record => record.Version).Skip(RecordCountMax).Select(static record => record.Name)];
            if (surplusRecordNames.Length == 0)
                return;
            await records.ChangeAsync([summaryRecord]).InPlace();
            await DeleteAsync(surplusRecordNames, CancellationToken.None).InPlace();
        }
        catch (RaftKvException)
        {
            // The records are trimmed after the next change of the members.
        }
    }

    private async Task DeleteAsync(string[] names, CancellationToken cancellationToken)
    {
        foreach (RecordChange[] deletions in names.Select(static name => new RecordChange { Name = name, IsDeletion = true })
            .Chunk(DeletionBatchSize))
            await records.ChangeAsync(deletions, cancellationToken).InPlace();
    }
}
