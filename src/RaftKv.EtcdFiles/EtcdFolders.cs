using System.ComponentModel;
using System.Globalization;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.EtcdFiles;

/// <summary>Data directories for all members of a cluster at once.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class EtcdFolders
{
    /// <summary>Writes them.</summary>
    /// <param name="folder">A sole member's directory; else where each member gets one of its name.</param>
    /// <param name="clusterId">The cluster's number.</param>
    /// <param name="members">The members.</param>
    /// <param name="content">What all of them begin with.</param>
    /// <param name="progress">Hears how many bytes of how many are written of a directory; null for none.</param>
    /// <returns>The directories.</returns>
    /// <exception cref="EtcdFileException">Something is there already.</exception>
    public static IReadOnlyList<string> Write(
        string folder, ulong clusterId, IReadOnlyList<EtcdMemberInfo> members, EtcdContent content, Action<long, long>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(members);
        List<string> directories = [];
        foreach (EtcdMemberInfo member in members)
        {
            // Any text may be a name.
            bool isFolder = member.Name.Length > 0 && member.Name[0] != '.' && member.Name.IndexOfAny(Path.GetInvalidFileNameChars()) < 0;
            string name = isFolder ? member.Name : member.Id.ToString("x", CultureInfo.InvariantCulture);
            string directory = members.Count == 1 ? folder : Path.Combine(folder, name);
            EtcdDirectoryWriter.Write(directory, clusterId, member.Id, members, content, progress);
            directories.Add(directory);
        }
        return directories;
    }
}
