using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Start;

/// <summary>
/// Compares the configured members with those recorded in an existing directory. It rejects the list if at least half of its members are not
/// recorded, because they could bootstrap a second cluster.
/// </summary>
/// <remarks>
/// The check applies only while the group still has its initial members. After any addition or removal the list is ignored, because it may be the
/// initial one or any later one.
/// </remarks>
internal static class InitialMembersValidator
{
    /// <summary>Rejects options that do not match the directory.</summary>
    /// <param name="persistedMembership">The recorded members, or null if there are none.</param>
    /// <param name="configuredMembers">The group's configured members.</param>
    /// <param name="options">The options.</param>
    /// <param name="incarnation">This member's incarnation.</param>
    /// <param name="reportUnknownMembers">Receives the configured members that are not recorded, if they are too few to do harm.</param>
    /// <exception cref="RaftKvException">The options do not match the directory. Nothing was changed.</exception>
    public static void ThrowIfMismatched(
        PersistedMembership? persistedMembership, NodeId[] configuredMembers, RaftNodeOptions options, long incarnation,
        Action<string> reportUnknownMembers)
    {
        if (persistedMembership is not { HasUnchangedMembers: true } || options.AutomaticVoterCount > 0)
            return;

        // Skip the check after a disk replacement: the member may have installed an old snapshot that lists only the initial members.
        if (!persistedMembership.LatestConfiguration.Admits(options.NodeId, incarnation))
            return;
        NodeId[] recordedMembers = persistedMembership.LatestConfiguration.Members();
        string directory = options.DataDirectory ?? options.Storage!.Path;
        if (options.WaitsToJoin && recordedMembers.Length == 1 && recordedMembers[0] == options.NodeId)
        {
            throw DirectoryErrors.WrongDirectory(
                $"The directory {directory} holds a cluster that member {options.NodeId} bootstrapped alone, and cannot join another "
                + "one. To keep its data, remove JoinsExisting and JoinThrough. To join, start the member with another, empty directory.");
        }
        NodeId[] unknownMembers = [.. configuredMembers.Except(recordedMembers).Order()];
        if (unknownMembers.Length == 0 || options.WaitsToJoin)
            return;
        if (2 * unknownMembers.Length < configuredMembers.Length)
        {
            reportUnknownMembers(string.Join(", ", unknownMembers));
            return;
        }
        bool hasAddress = persistedMembership.LatestConfiguration.AddressOf(recordedMembers[0]) is not null;
        string addressAdvice = hasAddress ? "" : $"give member {recordedMembers[0]} its address with ClusterMembers.MoveAsync, ";
        throw DirectoryErrors.WrongDirectory(
            $"The directory {directory} holds a cluster bootstrapped with {Describe(recordedMembers)}, "
            + $"but Members also lists {Describe(unknownMembers)}, which would bootstrap a second cluster. To keep the data, "
            + $"leave only {Describe(recordedMembers)} in Members, {addressAdvice}and add the others with ClusterMembers.AddAsync or JoinThrough. "
            + "For a new, empty cluster, give all members other directories.");
    }

    private static string Describe(NodeId[] members) => MemberListFormatter.Format(members);
}
