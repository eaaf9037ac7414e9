using System.Globalization;
using System.Text.Json;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Members;

/// <summary>
/// Reads the members from etcd's database. Since 3.6, this list is authoritative. In earlier versions it can be stale or belong to another cluster,
/// so it shows only whether a change in the log was applied.
/// </summary>
internal static class BoltMembershipReader
{
    public static EtcdMembership Read(BoltFile database)
    {
        EtcdMembership membership = new() { Version = EtcdDatabase.ReadClusterVersion(database) };
        foreach ((string hexId, byte[] json) in EtcdDatabase.ReadSmall(database, EtcdDatabase.Members))
        {
            using JsonDocument document = EtcdMemberSerializer.TryParse(json) ?? throw CreateUnreadableMemberError(database);
            membership.Add(EtcdMemberSerializer.MergeJsonFields(new EtcdMemberInfo { Id = ParseId(database, hexId) }, document.RootElement));
        }
        // A restored cluster can reuse IDs that the original cluster removed, so current members take precedence.
        foreach (string hexId in EtcdDatabase.ReadSmall(database, EtcdDatabase.MembersRemoved).Keys)
        {
            if (ParseId(database, hexId) is var id && !membership.IsCurrentOrRemovedId(id))
                membership.Remove(id);
        }
        return membership;
    }

    private static ulong ParseId(BoltFile database, string hexId) =>
        ulong.TryParse(hexId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id)
            ? id
            : throw CreateUnreadableMemberError(database);

    private static EtcdFileException CreateUnreadableMemberError(BoltFile database) =>
        EtcdFileException.Damaged(database.Path, 0, "one of its member records cannot be read");
}
