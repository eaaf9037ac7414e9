namespace RaftKv.Raft;

/// <summary>The rarely used parts of a <see cref="Ready"/>, stored separately so that a typical Ready stays small.</summary>
internal sealed class InfrequentReadyOutputs
{
    private ReusableList<LogRange> _rangesToRead;
    private ReusableList<SnapshotOrder> _snapshotsToFetch;
    private ReusableList<ReadResult> _readResults;
    private ReusableList<ProposalResult> _proposalResults;
    private ReusableList<RaftEvent> _events;

    public bool IsEmpty => (_rangesToRead.Count | _snapshotsToFetch.Count | _readResults.Count | _proposalResults.Count | _events.Count) == 0;

    public ReadOnlyMemory<LogRange> RangesToRead => _rangesToRead.Items;

    public ReadOnlyMemory<SnapshotOrder> SnapshotsToFetch => _snapshotsToFetch.Items;

    public ReadOnlyMemory<ReadResult> ReadResults => _readResults.Items;

    public ReadOnlyMemory<ProposalResult> ProposalResults => _proposalResults.Items;

    public ReadOnlyMemory<RaftEvent> Events => _events.Items;

    public void Add(LogRange range) => _rangesToRead.Add(range);

    public void Add(SnapshotOrder fetchRequest) => _snapshotsToFetch.Add(fetchRequest);

    public void Add(ReadResult result) => _readResults.Add(result);

    public void Add(ProposalResult result) => _proposalResults.Add(result);

    public void Add(RaftEvent @event) => _events.Add(@event);

    public void Clear()
    {
        _rangesToRead.Clear();
        _snapshotsToFetch.Clear();
        _readResults.Clear();
        _proposalResults.Clear();
        _events.Clear();
    }
}
