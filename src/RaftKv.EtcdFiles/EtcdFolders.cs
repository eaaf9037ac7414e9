using System.Globalization;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.EtcdFiles;

/// <summary>Writes etcd data directories for all members of a cluster.</summary>
internal static class EtcdFolders
{
    /// <summary>Writes the directories.</summary>
    /// <param name="folder">
    /// The output folder. It gets one subfolder per member, named after the member. A single member is written to the folder itself.
    /// </param>
    /// <param name="clusterId">The cluster ID.</param>
    /// <param name="members">The members.</param>
    /// <param name="content">The content of every member's database.</param>
    /// <param name="progress">Receives the number of bytes written to a directory and its total size. May be null.</param>
    /// <returns>The directories.</returns>
    /// <exception cref="EtcdFileException">A directory is not empty.</exception>
    public static IReadOnlyList<string> Write(
        string folder, ulong clusterId, IReadOnlyList<EtcdMemberInfo> members, IEtcdContent content, Action<long, long>? progress = null) =>
        Write(folder, clusterId, members, content, term: 1, progress);

    /// <summary>Writes the directories of a cluster that has reached a term. Clients such as Patroni refuse a member whose term has fallen.</summary>
    internal static IReadOnlyList<string> Write(
        string folder, ulong clusterId, IReadOnlyList<EtcdMemberInfo> members, IEtcdContent content, ulong term, Action<long, long>? progress)
    {
        ArgumentNullException.ThrowIfNull(members);
        if (members is [var soleMember])
        {
            EtcdDirectoryWriter.Write(folder, clusterId, soleMember.Id, members, content, term, progress);
            return [folder];
        }
        string[] directories = [.. members.Select(member => Path.Combine(folder, FolderName(member)))];
        UnfinishedDirectories.Write(
            folder, directories, static directory => EtcdDirectoryWriter.RevertIfUnused(directory, null), EtcdDirectoryWriter.RequireEmpty, () =>
            {
                foreach ((EtcdMemberInfo member, string directory) in members.Zip(directories))
                    EtcdDirectoryWriter.Write(directory, clusterId, member.Id, members, content, term, progress);
            });
        return directories;
    }

    // A member's name can be any text, so fall back to its ID if it is not a valid folder name.
    private static string FolderName(EtcdMemberInfo member) =>
        member.Name.Length > 0 && member.Name[0] != '.' && member.Name.IndexOfAny(Path.GetInvalidFileNameChars()) < 0
            ? member.Name
            : member.Id.ToString("x", CultureInfo.InvariantCulture);
}
