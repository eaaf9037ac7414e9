using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Notices;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Driver.Attestation;

/// <summary>
/// Continuously compares the members' states, one slice at a time, to detect divergence (docs/internals/repair.md, "States that differ").
/// </summary>
internal sealed class StateDivergenceDetector
{
    private readonly DriverContext _context;
    private readonly StateDigestCoordinator _digestCoordinator;
    private readonly LocalDigestVerifier _digestVerifier;
    private int _rebuildsSinceLastMatch;
    private bool _hasLoggedDamage;

    // Damage that the state machine has reported, and that is to be repaired by a rebuild.
    private StorageCorruptException? _damage;

    public StateDivergenceDetector(DriverContext context, Configuration initialConfiguration)
    {
        _context = context;
        _digestCoordinator = new StateDigestCoordinator(context.Options, context.Transport, context.Observer);
        _digestVerifier = new LocalDigestVerifier(context.Options, context.Transport);
        _rebuildsSinceLastMatch = context.Options.Rebuilds;
        SetConfiguration(initialConfiguration);
    }

    /// <summary>Whether the state has diverged or is damaged, so that no request may be served from it.</summary>
    public bool IsStateDivergedOrCorrupt => DivergedSlice is not null || _damage is not null;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool StatesDifferWithoutMajority => _digestCoordinator.StatesDifferWithoutMajority;

    /// <summary>The number of rebuilds since the whole state last matched the majority's.</summary>
    public int RebuildsSinceLastMatch => _rebuildsSinceLastMatch;

    private AttestedInput? DivergedSlice => _digestVerifier.DivergedSlice;

    /// <summary>Whether another voter stores data, so that it can lead and provide a snapshot.</summary>
    public static bool HasOtherVoterWithData(Configuration configuration, NodeId self) =>
        configuration.Members().Any(member => member != self && configuration.IsVoter(member) && !configuration.IsWitness(member));

    public void SetConfiguration(Configuration configuration) => _digestCoordinator.SetConfiguration(configuration);

    public void Tick(LogFormat activeFormat)
    {
        DriverState state = _context.State;
        _digestCoordinator.Tick(state.CurrentTick, _context.Core, state.AppliedIndex, activeFormat);
        _digestVerifier.Tick(_context.Core.Leader, state.CurrentTick);
    }

    /// <summary>Handles a digest that the local state machine has computed.</summary>
    public Finding OnLocalDigest(AttestedInput localDigest)
    {
        if (localDigest.Damage is { } damage)
            _context.Observer.StateDamaged(localDigest.Position, damage);
        _digestVerifier.RecordAndSendToLeader(localDigest, _context.State.Leader, _context.State.CurrentTick);
        return CompareWithMajority(localDigest.Position, _digestCoordinator.RecordLocalDigest(localDigest));
    }

    /// <summary>Handles a digest or a verdict from another member.</summary>
    public Finding OnPeerDigest(NodeId from, AttestationNotice digestMessage)
    {
        ReadOnlyMemory<byte> majorityDigest = digestMessage is SliceNotice slice
            ? _digestCoordinator.RecordDigest(from, slice)
            : digestMessage.Digest;
        return CompareWithMajority(digestMessage.Position, majorityDigest);
    }

    /// <summary>Asks whether the state machine has found damage.</summary>
    public Finding CheckForDamage(Configuration configuration)
    {
        if (IsStateDivergedOrCorrupt || _context.Host.StateDamage is not { } damage)
            return default;
        DamageResponse response =
            ServingPolicy.RespondToDamage(HasOtherVoterWithData(configuration, _context.Options.Self), _context.Host.IsApplyHalted);
        bool willRebuild = response == DamageResponse.DistrustState;
        if (willRebuild || !_hasLoggedDamage)
            _context.Observer.DamageReported(damage.Message, willRebuild);
        _hasLoggedDamage = true;
        if (!willRebuild)
            return response == DamageResponse.Stop ? Finding.StopFor(NodeErrorFactory.OnlyCopyDamaged(damage)) : default;
        _damage = damage;
        return new Finding(FindingKind.StateUntrusted);
    }

    /// <summary>Returns the error of a member whose state is untrusted again after too many rebuilds.</summary>
    public RaftKvException CreateRepeatedFailureError() => DivergedSlice is { } slice
        ? NodeErrorFactory.StateKeepsDiverging(
            _context.Options.Self, slice.Position, DescribeSlice(slice), isUnreadable: slice.Damage is not null, _rebuildsSinceLastMatch)
        : NodeErrorFactory.StateRepeatedlyDamaged(_context.Options.Self, _damage!, _rebuildsSinceLastMatch);

    /// <summary>Called after a snapshot has replaced the local state.</summary>
    public void OnStateReplaced()
    {
        _digestVerifier.Reset();
        _damage = null;
    }

    private Finding CompareWithMajority(LogPosition position, ReadOnlyMemory<byte> majorityDigest)
    {
        if (majorityDigest.IsEmpty)
            return default;
        (bool wasConsistent, bool wasTrusted) = (DivergedSlice is null, !IsStateDivergedOrCorrupt);
        if (_digestVerifier.CompareWithMajority(position, majorityDigest.Span))
            _context.Observer.StateConfirmed(position);
        else if (wasConsistent && DivergedSlice is { } slice)
            _context.Observer.StateDiverged(slice.Position, DescribeSlice(slice));
        if (_rebuildsSinceLastMatch != 0 && _digestVerifier.HasWholeStateMatched)
        {
            _rebuildsSinceLastMatch = 0;
            _context.LogSink.Trust();
        }
        return wasTrusted && IsStateDivergedOrCorrupt ? new Finding(FindingKind.StateUntrusted) : default;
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
