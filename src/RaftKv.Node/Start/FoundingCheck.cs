using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Start;

/// <summary>
/// Compares the members that the options name with those on record in a directory that is in use. A list is refused that could found a second
/// cluster beside the one on record: where at least half of it never belonged there.
/// </summary>
/// <remarks>
/// Only while those who founded the group are its members. Once anybody was added or removed the list is not asked any more: it may be the
/// founding one, or that of some moment since.
/// </remarks>
internal static class FoundingCheck
{
    /// <summary>Refuses options that do not fit the directory.</summary>
    /// <param name="record">Who is on record; null for nobody.</param>
    /// <param name="named">The members that the options name for the group.</param>
    /// <param name="options">The options.</param>
    /// <param name="disk">The identity of this member's disk.</param>
    /// <param name="tellUnknown">Hears of members that are named and not on record, where that does no harm.</param>
    /// <exception cref="RaftKvException">They do not fit; nothing was changed.</exception>
    public static void Require(MembersOnRecord? record, NodeId[] named, RaftNodeOptions options, long disk, Action<string> tellUnknown)
    {
        if (record is not { AreFounders: true } || options.AutomaticVoters > 0)
            return;

        // A member that has replaced its disk may have installed a snapshot from the time when the group had only its first members.
        if (!record.Present.Admits(options.NodeId, disk))
            return;
        NodeId[] members = record.Present.Members();
        string directory = options.DataDirectory ?? options.Storage!.Path;
        if (options.FoundsNothing && members.Length == 1 && members[0] == options.NodeId)
        {
            throw Wrong($"The directory {directory} holds a cluster that member {options.NodeId} bootstrapped alone, and cannot join another "
                + "one. Start the member with an empty directory.");
        }
        NodeId[] unknown = [.. named.Except(members).Order()];
        if (unknown.Length == 0 || options.FoundsNothing)
            return;
        if (2 * unknown.Length < named.Length)
        {
            tellUnknown(string.Join(", ", unknown));
            return;
        }
        bool hasAddress = record.Present.AddressOf(members[0]) is not null;
        string addressFirst = hasAddress ? "" : $"give member {members[0]} its address with ClusterMembers.MoveAsync, ";
        throw Wrong($"The directory {directory} holds a cluster bootstrapped with {Words(members)}, but Members also lists {Words(unknown)}, "
            + $"which would bootstrap a second one. To keep the data, leave only {Words(members)} in Members, {addressFirst}and add the others "
            + "with ClusterMembers.AddAsync or JoinThrough. Otherwise, start with empty directories on all members.");
    }

    private static string Words(NodeId[] members) => MemberWords.Of(members);

    private static RaftKvException Wrong(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.WrongDirectory };
}
