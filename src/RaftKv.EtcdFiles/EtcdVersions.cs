using System.ComponentModel;
using System.Globalization;
using System.Text;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles;

/// <summary>The versions of etcd whose files are known here.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class EtcdVersions
{
    /// <summary>A version whose files are read. Programs have it compiled in, so it cannot follow: see <see cref="NewestKnown"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public const string Newest = "3.6";

    /// <summary>The newest one: its files are read, those of later ones are refused.</summary>
    public static string NewestKnown => "3.7";

    /// <summary>Whether a version, such as 3.5.0, is later than <see cref="NewestKnown"/>.</summary>
    public static bool IsLater(string version)
    {
        ArgumentNullException.ThrowIfNull(version);
        return Parse(version).CompareTo(Parse(NewestKnown)) > 0;
    }

    /// <summary>Refuses a database of a later etcd than <see cref="NewestKnown"/>.</summary>
    /// <exception cref="EtcdFileException">It is one.</exception>
    public static void RequireKnown(BoltFile database)
    {
        ArgumentNullException.ThrowIfNull(database);
        if (Array.Find(StatedIn(database), IsLater) is { } later)
            throw new EtcdFileException(database.Path,
                $"is from etcd {later}, but this release supports files up to {NewestKnown}; use a newer release of RaftKv.");
    }

    /// <summary>Whether etcd takes its members from this database, and has their number of learners as a flag: from 3.6 on.</summary>
    internal static bool HasMembersInDatabase(BoltFile database) =>
        StatedIn(database) is [_, ..] versions && Array.TrueForAll(versions, version => Parse(version).CompareTo((3, 6)) >= 0);

    private static string[] StatedIn(BoltFile database)
    {
        byte[]? storage = EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta).GetValueOrDefault("storageVersion");
        string?[] stated = [storage is null ? null : Encoding.UTF8.GetString(storage), EtcdDatabase.ClusterVersion(database)];
        return [.. stated.OfType<string>()];
    }

    private static (int Major, int Minor) Parse(string version)
    {
        string[] parts = [.. version.Split('.'), "0"];
        return (Number(parts[0]), Number(parts[1]));
    }

    private static int Number(string part) =>
        int.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : int.MaxValue;
}
