using System.Net;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Start;

/// <summary>Whom a node with an empty directory takes for the members.</summary>
internal static class FoundingConfiguration
{
    /// <summary>The founding members of a group of a host.</summary>
    /// <param name="group">The group.</param>
    /// <param name="members">Those named for it; empty for all hosts.</param>
    /// <param name="options">The host's.</param>
    /// <exception cref="RaftKvException">There can be no such group here.</exception>
    public static NodeId[] Members(GroupId group, IReadOnlyCollection<NodeId> members, RaftNodeOptions options)
    {
        ArgumentNullException.ThrowIfNull(members);
        RequireNumber(group);
        NodeId[] founding = members.Count > 0 ? [.. members.Distinct()] : options.AllMembers();
        foreach (NodeId member in founding)
        {
            if (member != options.NodeId && !options.Members.ContainsKey(member))
                throw Wrong($"Member {member} of group {group} is not a host of the cluster.");
        }
        return founding.Contains(options.NodeId) ? founding : throw Wrong($"Host {options.NodeId} is not a member of group {group}.");
    }

    /// <summary>Refuses numbers that no group can have.</summary>
    /// <exception cref="RaftKvException">It is one.</exception>
    public static void RequireNumber(GroupId group)
    {
        if (group.Value is < 0 or >= GroupNumbers.ReservedFrom)
            throw Wrong($"A group ID must be 0 or more and less than 2^62, but is {group}.");
    }

    /// <summary>
    /// The members of a group that begins with a state. Where they go on with a former log all of them are founded by a build that knows how, so the
    /// newest format counts at once.
    /// </summary>
    public static Configuration Of(FoundedGroup group, RaftNodeOptions options)
    {
        NodeId[] members = Members(group.Group, group.Members, options);
        Configuration all = Of(members, options);
        return group.Follows is null && group.Learners.Count == 0
            ? all
            : new Configuration(
                [.. members.Except(group.Learners)],
                learners: [.. group.Learners],
                addresses: all.Addresses,
                format: group.Follows is null ? options.Formats.Min : options.Formats.Max);
    }

    /// <summary>The members given, with the addresses that the options have for them; nobody for a node that waits to be added.</summary>
    public static Configuration Of(NodeId[] members, RaftNodeOptions options)
    {
        if (options.FoundsNothing)
            return Configuration.Empty;
        List<MemberAddress> addresses = [];
        foreach (NodeId member in members)
        {
            if (options.Members.TryGetValue(member, out EndPoint? address))
                addresses.Add(new MemberAddress(member, MemberEndPoint.Format(address)));
        }
        return new Configuration(members, addresses: [.. addresses], format: options.Formats.Min);
    }

    private static RaftKvException Wrong(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}
