using System.Net;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Start;

/// <summary>Builds the initial configuration of a node with an empty directory.</summary>
internal static class InitialConfigurationFactory
{
    /// <summary>Returns the initial members of one of a host's groups.</summary>
    /// <param name="group">The group.</param>
    /// <param name="members">The members specified for the group, or empty for all hosts.</param>
    /// <param name="options">The host's options.</param>
    /// <param name="isKnownHost">Whether another host may be named.</param>
    /// <exception cref="RaftKvException">The group's ID or members are invalid for this host.</exception>
    public static NodeId[] ResolveMembers(
        GroupId group, IReadOnlyCollection<NodeId> members, RaftNodeOptions options, Func<NodeId, bool> isKnownHost)
    {
        ArgumentNullException.ThrowIfNull(members);
        RequireValidGroupId(group);
        NodeId[] initialMembers = members.Count > 0 ? [.. members.Distinct()] : options.ConfiguredMembersOrSelf();
        foreach (NodeId member in initialMembers)
        {
            if (member != options.NodeId && !isKnownHost(member))
                throw InvalidOptionsError($"Member {member} of group {group} is not a host of the cluster.");
        }
        return initialMembers.Contains(options.NodeId)
            ? initialMembers
            : throw InvalidOptionsError($"Host {options.NodeId} is not a member of group {group}.");
    }

    /// <summary>Rejects an invalid group ID.</summary>
    /// <exception cref="RaftKvException">The ID is out of range.</exception>
    public static void RequireValidGroupId(GroupId group)
    {
        if (group.Value is < 0 or >= WalGroupIdMapper.FirstReservedId)
            throw InvalidOptionsError($"A group ID must be 0 or more and less than 2^62, but is {group}.");
    }

    /// <summary>
    /// Returns the configuration of a group that starts from existing state. If it continues another system's log, the newest machine format is
    /// active immediately, because all members were prepared by a build that supports such a migration. The library's format is the same in all
    /// such builds, and is raised later like that of any group.
    /// </summary>
    public static Configuration Create(FoundedGroup group, RaftNodeOptions options)
    {
        NodeId[] members = ResolveMembers(group.Group, group.Members, options, options.Members.ContainsKey);
        Configuration allVotersConfiguration = Create(members, options, options.Members.GetValueOrDefault);
        LogFormat firstFormat = options.SupportedLogFormats.Min with { Machine = group.MachineFormat ?? options.SupportedLogFormats.Min.Machine };
        LogFormat newestFormat = options.SupportedLogFormats.Max;
        LogFormat migrationFormat = newestFormat with { Library = Math.Min(newestFormat.Library, ConfigurationCodec.IdentityFormat) };
        return group.Follows is null && group.Learners.Count == 0 && group.MachineFormat is null
            ? allVotersConfiguration
            : new Configuration(
                [.. members.Except(group.Learners)],
                learners: [.. group.Learners],
                addresses: allVotersConfiguration.Addresses,
                format: group.Follows is null ? firstFormat : migrationFormat);
    }

    /// <summary>Returns a configuration of the given members with their addresses.</summary>
    public static Configuration Create(NodeId[] members, RaftNodeOptions options, Func<NodeId, EndPoint?> findAddress)
    {
        List<MemberAddress> addresses = [];
        foreach (NodeId member in members)
        {
            if (findAddress(member) is { } address)
                addresses.Add(new MemberAddress(member, MemberEndPoint.Format(address)));
        }
        return new Configuration(members, addresses: [.. addresses], format: options.SupportedLogFormats.Min);
    }

    private static RaftKvException InvalidOptionsError(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}
