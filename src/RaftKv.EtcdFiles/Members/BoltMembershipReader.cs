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
        EtcdMembership members = new() { Version = EtcdDatabase.ClusterVersion(database) };
        foreach ((string name, byte[] json) in EtcdDatabase.ReadSmall(database, EtcdDatabase.Members))
        {
            using JsonDocument document = EtcdMemberSerializer.TryParse(json) ?? throw UnreadableError(database);
            members.Add(EtcdMemberSerializer.MergeJsonFields(new EtcdMemberInfo { Id = ParseId(database, name) }, document.RootElement));
        }
        // A restored cluster can reuse IDs that the original cluster removed, so current members take precedence.
        foreach (string name in EtcdDatabase.ReadSmall(database, EtcdDatabase.MembersRemoved).Keys)
        {
            if (ParseId(database, name) is var id && !members.IsCurrentOrRemovedId(id))
                members.Remove(id);
        }
        return members;
    }

    private static ulong ParseId(BoltFile database, string name) =>
        ulong.TryParse(name, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : throw UnreadableError(database);

    private static EtcdFileException UnreadableError(BoltFile database) =>
        EtcdFileException.Damaged(database.Path, 0, "one of its member records cannot be read");
}
