using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>The digests that the leader has received for one slice at one log position.</summary>
internal sealed class AttestationRound(LogPosition position, ReadOnlyMemory<byte> from)
{
    private readonly SortedList<NodeId, ReadOnlyMemory<byte>> _held = [];

    public LogPosition Position { get; } = position;

    public ReadOnlyMemory<byte> From { get; } = from;

    /// <summary>The digest that a majority has reported. Empty until there is one.</summary>
    public ReadOnlyMemory<byte> Majority { get; private set; }

    /// <summary>Whether the lack of a majority has already been reported.</summary>
    public bool IsDisputed { get; private set; }

    /// <summary>Records a member's digest, replacing any earlier one.</summary>
    /// <returns>
    /// Whether a majority has newly formed. All digests are checked, because the voters may have changed since the others responded.
    /// </returns>
    public bool Take(NodeId member, ReadOnlyMemory<byte> digest, Configuration configuration)
    {
        _held[member] = digest;
        if (!Majority.IsEmpty)
            return false;
        foreach (ReadOnlyMemory<byte> held in _held.Values)
        {
            if (!held.IsEmpty && IsMajority(held.Span, configuration))
                Majority = held;
        }
        return !Majority.IsEmpty;
    }

    /// <summary>Returns true, once, when all voters that store data have responded and no digest has a majority.</summary>
    public bool BecomesDisputed(Configuration configuration)
    {
        if (IsDisputed || !Majority.IsEmpty || !IsComplete(configuration))
            return false;
        return IsDisputed = true;
    }

    /// <summary>Whether the digests differ, none has a majority, and some voters that store data have not responded yet.</summary>
    public bool IsOpen(Configuration configuration) => Majority.IsEmpty && Groups() > 1 && !IsComplete(configuration);

    /// <summary>Lists each member's digest, for the log.</summary>
    public string Describe() => string.Join(", ", _held.Select(static held => held.Value.IsEmpty
        ? $"member {held.Key} cannot read its state"
        : $"member {held.Key} has {Convert.ToHexStringLower(held.Value.Span[..Math.Min(8, held.Value.Length)])}"));

    /// <summary>Counts the given members that store data, which excludes witnesses.</summary>
    public static int Keepers(Configuration configuration, ReadOnlySpan<NodeId> members)
    {
        int keepers = 0;
        foreach (NodeId member in members)
            keepers += configuration.IsWitness(member) ? 0 : 1;
        return keepers;
    }

    // A joint configuration requires a majority of both voter sets.
    private bool IsMajority(ReadOnlySpan<byte> digest, Configuration configuration)
    {
        bool holds = Holders(digest, configuration, configuration.Voters) > Keepers(configuration, configuration.Voters) / 2;
        return holds && (!configuration.IsJoint
            || Holders(digest, configuration, configuration.VotersOutgoing) > Keepers(configuration, configuration.VotersOutgoing) / 2);
    }

    private int Holders(ReadOnlySpan<byte> digest, Configuration configuration, ReadOnlySpan<NodeId> voters)
    {
        int holders = 0;
        foreach (NodeId voter in voters)
        {
            bool holds = !configuration.IsWitness(voter) && _held.TryGetValue(voter, out ReadOnlyMemory<byte> held)
                && held.Span.SequenceEqual(digest);
            holders += holds ? 1 : 0;
        }
        return holders;
    }

    private bool IsComplete(Configuration configuration)
    {
        foreach (NodeId member in configuration.Members())
        {
            if (configuration.IsVoter(member) && !configuration.IsWitness(member) && !_held.ContainsKey(member))
                return false;
        }
        return true;
    }

    private int Groups() => _held.Values.DistinctBy(static digest => Convert.ToHexString(digest.Span)).Count();
}
