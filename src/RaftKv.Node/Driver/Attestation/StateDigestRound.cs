using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Attestation;

/// <summary>The digests that the leader has received for one slice at one log position.</summary>
internal sealed class StateDigestRound(LogPosition position, ReadOnlyMemory<byte> sliceStart)
{
    private readonly SortedList<NodeId, ReadOnlyMemory<byte>> _digests = [];

    public LogPosition Position { get; } = position;

    public ReadOnlyMemory<byte> SliceStart { get; } = sliceStart;

    /// <summary>The digest that a majority has reported. Empty until there is one.</summary>
    public ReadOnlyMemory<byte> MajorityDigest { get; private set; }

    /// <summary>The pause that the leader's state machine has requested after this slice, or null.</summary>
    public SlicePause? Pause { get; set; }

    /// <summary>Whether the lack of a majority has already been reported.</summary>
    public bool IsNoMajorityReported { get; private set; }

    /// <summary>Records a member's digest, replacing any earlier one.</summary>
    /// <returns>
    /// Whether a majority has newly formed. All digests are checked, because the voters may have changed since the others responded.
    /// </returns>
    public bool RecordDigest(NodeId member, ReadOnlyMemory<byte> digest, Configuration configuration)
    {
        _digests[member] = digest;
        if (!MajorityDigest.IsEmpty)
            return false;
        foreach (ReadOnlyMemory<byte> reportedDigest in _digests.Values)
        {
            if (!reportedDigest.IsEmpty && IsMajority(reportedDigest.Span, configuration))
                MajorityDigest = reportedDigest;
        }
        return !MajorityDigest.IsEmpty;
    }

    /// <summary>Returns true, once, when all voters that store data have responded and no digest has a majority.</summary>
    public bool TryMarkNoMajority(Configuration configuration)
    {
        if (IsNoMajorityReported || !MajorityDigest.IsEmpty || !HasAllDigests(configuration))
            return false;
        // The only voter with data lacks a majority only if it cannot read the slice. That is reported as damage, and must not block writes.
        return IsNoMajorityReported = configuration.IsJoint || CountNonWitnesses(configuration, configuration.Voters) > 1;
    }

    /// <summary>Whether the digests differ, none has a majority, and some voters that store data have not responded yet.</summary>
    public bool NeedsMoreDigestsToDecide(Configuration configuration) =>
        MajorityDigest.IsEmpty && CountDistinctDigests() > 1 && !HasAllDigests(configuration);

    /// <summary>Lists each member's digest, for the log.</summary>
    public string Describe() => string.Join(", ", _digests.Select(static reportedDigest => reportedDigest.Value.IsEmpty
        ? $"member {reportedDigest.Key} cannot read its state"
        : $"member {reportedDigest.Key} has {Convert.ToHexStringLower(reportedDigest.Value.Span[..Math.Min(8, reportedDigest.Value.Length)])}"));

    /// <summary>Counts the given members that store data, which excludes witnesses.</summary>
    public static int CountNonWitnesses(Configuration configuration, ReadOnlySpan<NodeId> members)
    {
        int count = 0;
        foreach (NodeId member in members)
            count += configuration.IsWitness(member) ? 0 : 1;
        return count;
    }

    // A joint configuration requires a majority of both voter sets.
    private bool IsMajority(ReadOnlySpan<byte> digest, Configuration configuration)
    {
        bool hasMajority = CountMatching(digest, configuration, configuration.Voters) > CountNonWitnesses(configuration, configuration.Voters) / 2;
        return hasMajority && (!configuration.IsJoint
            || CountMatching(digest, configuration, configuration.VotersOutgoing) > CountNonWitnesses(
                configuration, configuration.VotersOutgoing) / 2);
    }

    private int CountMatching(ReadOnlySpan<byte> digest, Configuration configuration, ReadOnlySpan<NodeId> voters)
    {
        int count = 0;
        foreach (NodeId voter in voters)
        {
            bool isMatch = !configuration.IsWitness(voter) && _digests.TryGetValue(voter, out ReadOnlyMemory<byte> reportedDigest)
                && reportedDigest.Span.SequenceEqual(digest);
            count += isMatch ? 1 : 0;
        }
        return count;
    }

    private bool HasAllDigests(Configuration configuration)
    {
        foreach (NodeId member in configuration.Members())
        {
            if (configuration.IsVoter(member) && !configuration.IsWitness(member) && !_digests.ContainsKey(member))
                return false;
        }
        return true;
    }

    private int CountDistinctDigests() => _digests.Values.DistinctBy(static digest => Convert.ToHexString(digest.Span)).Count();
}
