using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>
/// Marks the directory of a sole member that has bootstrapped a second cluster. Without the mark, every restart would serve requests again until the
/// first cluster's leader has reconnected.
/// </summary>
internal static class SecondClusterMarker
{
    private const string FileName = "second-cluster";

    public static void Create(IStorageDirectory root) => _ = MarkerFile.TryCreate(root, FileName);

    public static bool Exists(IStorageDirectory root) => root.Exists(FileName);

    public static void Delete(IStorageDirectory root)
    {
        if (!Exists(root))
            return;
        root.Delete(FileName);
        root.Flush();
    }

    public static RaftKvException CreateError(IStorageDirectory root, NodeId self) => DataDirectorySeeder.WasSeeded(root)
        ? StartRefusals.BesideOldCluster(root.Path, self, "still runs and lists it as a member")
        : DirectoryErrors.WrongDirectory(
            $"Member {self} does not serve the cluster in {root.Path}, in which it is alone, because another cluster with the same name has a "
                + "leader and lists it as a member. To rejoin that cluster, move the directory aside and keep it, and start the member with an empty "
                + "one while the other members have a quorum. That loses what only this member has accepted or restored. To keep this cluster "
                + "instead, give it another name with raftkv force-new-cluster. That loses the other cluster's writes, except those that this "
                + "member has restored from a backup.");
}
