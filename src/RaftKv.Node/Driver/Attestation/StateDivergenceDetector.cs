using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Driver;

/// <summary>
/// Continuously compares the members' states, one slice at a time, to detect divergence (docs/internals/repair.md, "States that differ").
/// </summary>
internal sealed class StateDivergenceDetector
{
    private readonly DriverContext _context;
    private readonly StateDigestCoordinator _digestCoordinator;
    private readonly LocalDigestVerifier _digestVerifier;
    private int _rebuildsSinceLastMatch;

    public StateDivergenceDetector(DriverContext context, Configuration initialConfiguration)
    {
        _context = context;
        _digestCoordinator = new StateDigestCoordinator(context.Options, context.Transport, context.Observer);
        _digestVerifier = new LocalDigestVerifier(context.Options, context.Transport);
        _rebuildsSinceLastMatch = context.Options.Rebuilds;
        SetConfiguration(initialConfiguration);
    }

    /// <summary>The slice in which the local state differs from the majority's, or null.</summary>
    public AttestedInput? DivergedSlice => _digestVerifier.DivergedSlice;

    /// <summary>Damage that the state machine has reported, and that is to be repaired by a rebuild; null while there is none.</summary>
    public StorageCorruptException? CorruptionError { get; set; }

    /// <summary>Whether the state has diverged or is damaged, so that no request may be served from it.</summary>
    public bool IsStateDivergedOrCorrupt => DivergedSlice is not null || CorruptionError is not null;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool StatesDifferWithoutMajority => _digestCoordinator.StatesDifferWithoutMajority;

    /// <summary>The number of rebuilds since the whole state last matched the majority's.</summary>
    public int RebuildsSinceLastMatch => _rebuildsSinceLastMatch;

    public void SetConfiguration(Configuration configuration) => _digestCoordinator.SetConfiguration(configuration);

    public void Tick(LogFormat activeFormat)
    {
        DriverState state = _context.State;
        _digestCoordinator.Tick(state.CurrentTick, _context.Core, state.AppliedIndex, activeFormat);
        _digestVerifier.Tick(_context.Core.Leader, state.CurrentTick);
    }

    /// <summary>Handles a digest that the local state machine has computed.</summary>
    public void OnLocalDigest(AttestedInput localDigest)
    {
        if (localDigest.Damage is { } damage)
            _context.Observer.StateDamaged(localDigest.Position, damage);
        _digestVerifier.RecordAndSendToLeader(localDigest, _context.State.Leader, _context.State.CurrentTick);
        CompareWithMajority(localDigest.Position, _digestCoordinator.RecordLocalDigest(localDigest));
    }

    /// <summary>Handles a digest or a verdict from another member.</summary>
    public void OnPeerDigest(NodeId from, AttestationNotice digestMessage)
    {
        ReadOnlyMemory<byte> majorityDigest = digestMessage is SliceNotice slice
            ? _digestCoordinator.RecordDigest(from, slice)
            : digestMessage.Digest;
        CompareWithMajority(digestMessage.Position, majorityDigest);
    }

    /// <summary>Called after a snapshot has replaced the local state.</summary>
    public void OnStateReplaced()
    {
        _digestVerifier.Reset();
        CorruptionError = null;
    }

    private void CompareWithMajority(LogPosition position, ReadOnlyMemory<byte> majorityDigest)
    {
        if (majorityDigest.IsEmpty)
            return;
        bool wasConsistent = DivergedSlice is null;
        if (_digestVerifier.CompareWithMajority(position, majorityDigest.Span))
            _context.Observer.StateConfirmed(position);
        else if (wasConsistent && DivergedSlice is { } slice)
            _context.Observer.StateDiverged(slice.Position, DescribeSlice(slice));
        if (_rebuildsSinceLastMatch == 0 || !_digestVerifier.HasWholeStateMatched)
            return;
        _rebuildsSinceLastMatch = 0;
        _context.LogSink.Trust();
    }

    /// <summary>Describes a slice by its start, in hexadecimal.</summary>
    public static string DescribeSlice(AttestedInput slice)
    {
        const int shownBytesMax = 32;
        ReadOnlySpan<byte> sliceStart = slice.From.Span;
        string startText = sliceStart.IsEmpty
            ? "at the beginning"
            : $"at {Convert.ToHexStringLower(sliceStart[..Math.Min(shownBytesMax, sliceStart.Length)])}";
        return slice.Damage is { } damage ? $"{startText} ({damage})" : startText;
    }
}
