using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Roles;

/// <summary>The log formats that peers have reported as supported, on connections that are still open.</summary>
internal sealed class PeerLogFormatTracker(Protocol protocol)
{
    private IReadOnlyDictionary<NodeId, LogFormatRange> _reportedFormats = new SortedList<NodeId, LogFormatRange>();

    /// <summary>Replaces all earlier reports.</summary>
    public void Update(IReadOnlyDictionary<NodeId, LogFormatRange> formats) => _reportedFormats = formats;

    /// <summary>Returns the formats that a member supports, or null if it has not reported them.</summary>
    public LogFormatRange? SupportedFormatsOf(NodeId node)
    {
        if (node == protocol.Self)
            return protocol.Options.Formats;
        return _reportedFormats.TryGetValue(node, out LogFormatRange formats) ? formats : null;
    }

    /// <summary>Whether a member supports the active format. A member without a report is assumed to support only the first format.</summary>
    public bool SupportsActiveFormat(NodeId node) => (SupportedFormatsOf(node) ?? LogFormatRange.First).Covers(protocol.Configuration.Format);

    /// <summary>
    /// Whether a voter is an initial member that has never responded to a leader. Voters added later had to catch up first, so their disk identities
    /// are recorded.
    /// </summary>
    public bool IsNeverSeenVoter(NodeId node) => protocol.Configuration is var configuration && configuration.IncarnationOf(protocol.Self) != 0
        && configuration.IsVoter(node) && !configuration.IsWitness(node) && configuration.IncarnationOf(node) == 0;

    /// <summary>Returns the newest format that every member has reported as supported, or null if it is not newer than the active format.</summary>
    /// <param name="ignoreNeverSeenVoters">
    /// Whether to ignore initial members that have never participated, provided that the other members form a quorum.
    /// </param>
    public LogFormat? FindNewerCommonFormat(bool ignoreNeverSeenVoters = false)
    {
        Configuration configuration = protocol.Configuration;
        LogFormat newestFormat = protocol.Options.Formats.Max;
        if (newestFormat == configuration.Format)
            return null;
        NodeId[] members = configuration.Members();
        if (ignoreNeverSeenVoters)
        {
            members = Array.FindAll(members, member => SupportedFormatsOf(member) is not null || !IsNeverSeenVoter(member));
            if (JointQuorum.VoteResult(configuration, Array.ConvertAll(members, member => new Ballot(member, Granted: true))) != VoteResult.Won)
                return null;
        }
        foreach (NodeId member in members)
        {
            if (SupportedFormatsOf(member) is not { } formats)
                return null;
            newestFormat = LogFormat.Lower(newestFormat, formats.Max);
        }
        bool isNewer = newestFormat != configuration.Format && newestFormat.IsAtLeast(configuration.Format);
        bool isSupportedByAll = Array.TrueForAll(members, member => SupportedFormatsOf(member) is not { } formats || formats.Covers(newestFormat));
        return isNewer && isSupportedByAll ? newestFormat : null;
    }
}
