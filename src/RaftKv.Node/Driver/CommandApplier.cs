using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Applies committed entries to a state machine. Unwraps the commands and collects the results of this node's own proposals.</summary>
/// <param name="machine">The state machine.</param>
/// <param name="self">This member's ID.</param>
/// <param name="session">This member's session.</param>
/// <param name="applied">The last entry that is already applied (<see cref="RaftRestore.Applied"/>).</param>
/// <param name="spoken">The log formats that this build supports, or null for only the first.</param>
/// <param name="attest">
/// Opens a slice of the state machine's state, once all commands before the given entry are applied. Receives that entry, the start of the slice, and
/// the machine format at that entry. Null if the state machine is not an <see cref="IAttestedMachine"/>.
/// </param>
/// <remarks>Not thread-safe.</remarks>
internal sealed class CommandApplier(
    IStateMachine machine,
    NodeId self,
    long session,
    LogIndex applied,
    LogFormatRange? spoken = null,
    Action<LogPosition, ReadOnlyMemory<byte>, int>? attest = null) : ICommandResults
{
    private readonly List<Command> _batchCommands = [];
    private readonly List<long> _localRequestIds = [];
    private readonly List<ReadOnlyMemory<byte>> _batchResults = [];
    private ProposalResultList _proposalResults = [];
    private long _sessionId = session;
    private LogIndex _appliedIndex = applied;
    private LogFormat _format = LogFormat.First;
    private long _lastCommandIndex;

    // The batch index of the command that the state machine is applying, as it last reported, or -1.
    private int _currentCommandIndex = -1;

    /// <summary>The last command that this applier has applied, or zero. Any thread may read it.</summary>
    internal LogIndex LastCommandIndex => new(Volatile.Read(ref _lastCommandIndex));

    /// <summary>The state machine format of the newest entry that this applier has seen. Any thread may read it.</summary>
    internal int MachineFormat => _format.Machine;

    /// <summary>Applies entries in order and returns the results of this node's own proposals among them.</summary>
    /// <param name="pages">One or more consecutive, non-empty pages of entries.</param>
    /// <exception cref="RaftKvException">The state machine threw, or an entry has an unknown command version.</exception>
    public AppliedInput Apply(IReadOnlyList<ReadOnlyMemory<Entry>> pages)
    {
        ArgumentNullException.ThrowIfNull(pages);
        _proposalResults = SharedObjectPool<ProposalResultList>.Rent();
        return ApplyEntriesAfter(LogIndex.Zero, pages);
    }

    /// <summary>Continues with the pages of the last call, after the machine has rejected a batch without changing anything.</summary>
    internal AppliedInput ResumeAfterRejectedBatch(IReadOnlyList<ReadOnlyMemory<Entry>> pages) => ApplyEntriesAfter(_appliedIndex, pages);

    private AppliedInput ApplyEntriesAfter(LogIndex lastApplied, IReadOnlyList<ReadOnlyMemory<Entry>> pages)
    {
        // A foreach would allocate an enumerator for each batch.
        for (int i = 0; i < pages.Count; i++)
        {
            foreach (Entry entry in pages[i].Span)
            {
                if (entry.Index <= lastApplied)
                    continue;
                AddEntryToBatch(entry);
                _appliedIndex = entry.Index;
            }
        }
        ApplyBatchedCommands();
        return new AppliedInput(pages[^1].Span[^1].Position, _proposalResults);
    }

    /// <summary>Resets the applier for a new core. The entries after <see cref="RaftRestore.Applied"/> come next.</summary>
    /// <param name="run">The core's session. Only proposals of this session get results.</param>
    /// <param name="restored">The state that the core starts from.</param>
    public void Begin(long run, RaftRestore restored)
    {
        ArgumentNullException.ThrowIfNull(restored);
        _sessionId = run;
        GoOnAfter(restored.Applied, restored.ConfigurationAt(restored.Applied).Format);
    }

    /// <summary>Skips to the entry after <paramref name="index"/>, because the state machine has received the earlier ones in a snapshot.</summary>
    /// <param name="index">The last entry to skip.</param>
    /// <param name="format">The log format that is active at that entry.</param>
    public void GoOnAfter(LogIndex index, LogFormat format) => (_appliedIndex, _format) = (index, format);

    /// <summary>Forgets the commands that were collected for the state machine.</summary>
    internal void DiscardBatch()
    {
        _batchCommands.Clear();
        _localRequestIds.Clear();
        _batchResults.Clear();
    }

    void ICommandResults.Begin(int index) => _currentCommandIndex = index;

    bool ICommandResults.IsAwaited(int index) => _localRequestIds[index] != 0;

    void ICommandResults.Set(int index, ReadOnlyMemory<byte> result) => _batchResults[index] = result;

    private void AddEntryToBatch(Entry entry)
    {
        Invariant.Check(entry.Index == _appliedIndex.Next);
        if (entry.Kind == EntryKind.Configuration && ConfigurationCodec.TryDecode(entry.Payload.Span, out Configuration configuration))
            _format = configuration.Format;
        // A witness gets commands without their payloads.
        if (entry.Kind != EntryKind.Command || entry.Payload.IsEmpty)
            return;
        if (!(spoken ?? LogFormatRange.First).Covers(_format))
            throw NodeErrorFactory.EntryFormatNotSupported(self, _format, spoken ?? LogFormatRange.First);
        if (CommandEnvelopeCodec.TryReadDigestRequest(entry.Payload, out ReadOnlyMemory<byte> sliceStart))
        {
            RequestSliceDigest(entry.Position, sliceStart);
            return;
        }
        if (!CommandEnvelopeCodec.TryReadHeader(entry.Payload.Span, out NodeId origin, out long originSessionId, out long requestId))
        {
            throw new RaftKvException($"Entry {entry.Position} has a command version that this build does not support.", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.Faulted,
            };
        }
        _batchCommands.Add(new Command(entry.Position, entry.Payload[CommandEnvelopeCodec.HeaderBytes..], _format.Machine));
        _localRequestIds.Add(origin == self && originSessionId == _sessionId ? requestId : 0);
        _batchResults.Add(default);
    }

    // Skips the slice unless the active format enables attestation. A log that was reset may lack the configuration that enabled it, and the format
    // to hash in is then unknown.
    private void RequestSliceDigest(LogPosition position, ReadOnlyMemory<byte> sliceStart)
    {
        if (attest is null || _format.Library < LibraryFormatVersions.FirstWithStateDigests)
            return;
        ApplyBatchedCommands();
        attest(position, sliceStart, _format.Machine);
    }

    // Applies all collected commands, and adds their results to those of the current call.
    private void ApplyBatchedCommands()
    {
        if (_batchCommands.Count == 0)
            return;
        _currentCommandIndex = -1;
        try
        {
            using (AmbientContext.EnterEmpty())
                machine.Apply(System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_batchCommands), this);
        }
        catch (Exception e)
        {
            throw new RaftKvException($"The state machine failed to apply {DescribeFailedEntries()}: {e.Message}", WriteOutcome.NotApplied, null, e)
            {
                Error = RaftKvError.Faulted,
            };
        }
        Volatile.Write(ref _lastCommandIndex, _batchCommands[^1].Position.Index.Value);
        CollectResults();
        DiscardBatch();
    }

    // A failed batch is not retried command by command to find the culprit, because only the state machine knows how much it has applied.
    private string DescribeFailedEntries()
    {
        if (_batchCommands.Count == 1)
            return $"entry {_batchCommands[0].Position}";
        if (_currentCommandIndex < 0 || _currentCommandIndex >= _batchCommands.Count)
            return $"the entries {_batchCommands[0].Position} to {_batchCommands[^1].Position}";
        return $"entry {_batchCommands[_currentCommandIndex].Position}, command {_currentCommandIndex + 1} of {_batchCommands.Count} in its batch";
    }

    private void CollectResults()
    {
        for (int i = 0; i < _batchCommands.Count; i++)
        {
            if (_localRequestIds[i] != 0)
                _proposalResults.Add(new ProposalAnswer(_localRequestIds[i], new CommandResult(_batchCommands[i].Position, _batchResults[i])));
        }
    }
}
