using System.Globalization;
using System.Text.Json;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Members;

/// <summary>
/// Reads the members from etcd's database. Since 3.6, this list is authoritative. In earlier versions it can be stale or belong to another cluster,
/// so it shows only whether a change in the log was applied.
/// </summary>
internal static class MembershipBuckets
{
    public static EtcdMembership Read(BoltFile database)
    {
        EtcdMembership members = new() { Version = EtcdDatabase.ClusterVersion(database) };
        foreach ((string name, byte[] json) in EtcdDatabase.ReadSmall(database, EtcdDatabase.Members))
        {
            using JsonDocument document = MemberJson.TryParse(json) ?? throw Unreadable(database);
            members.Add(MemberJson.Read(new EtcdMemberInfo { Id = Id(database, name) }, document.RootElement));
        }
        // A restored cluster can reuse IDs that the original cluster removed, so current members take precedence.
        foreach (string name in EtcdDatabase.ReadSmall(database, EtcdDatabase.MembersRemoved).Keys)
        {
            if (Id(database, name) is var id && !members.IsKnownId(id))
                members.Remove(id);
        }
        return members;
    }

    private static ulong Id(BoltFile database, string name) =>
        ulong.TryParse(name, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : throw Unreadable(database);

    private static EtcdFileException Unreadable(BoltFile database) =>
        EtcdFileException.Damaged(database.Path, 0, "one of its member records cannot be read");
}
