using System.Globalization;
using System.Text;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles;

/// <summary>The etcd versions whose files are supported.</summary>
internal static class EtcdVersions
{
    /// <summary>A supported version. The constant is compiled into programs, so it is never updated. Use <see cref="NewestKnown"/> instead.</summary>
    public const string Newest = "3.6";

    /// <summary>The newest supported version. Files of later versions are rejected.</summary>
    public static string NewestKnown => "3.7";

    /// <summary>Whether a version, such as 3.5.0, is later than <see cref="NewestKnown"/>.</summary>
    public static bool IsLater(string version)
    {
        ArgumentNullException.ThrowIfNull(version);
        return Parse(version).CompareTo(Parse(NewestKnown)) > 0;
    }

    /// <summary>Rejects a database from an etcd later than <see cref="NewestKnown"/>.</summary>
    /// <exception cref="EtcdFileException">The database is from a later version.</exception>
    public static void RequireKnown(BoltFile database)
    {
        ArgumentNullException.ThrowIfNull(database);
        if (Array.Find(ReadVersions(database), IsLater) is { } laterVersion)
        {
            throw new EtcdFileException(database.Path,
                $"is from etcd {laterVersion}, but this release supports files up to {NewestKnown}; use a newer release of RaftKv.");
        }
    }

    /// <summary>
    /// Whether the database is from etcd 3.6 or later. Those versions read the members from the database, and have a configurable learner limit.
    /// </summary>
    internal static bool HasMembersInDatabase(BoltFile database) =>
        ReadVersions(database) is [_, ..] versions && Array.TrueForAll(versions, version => Parse(version).CompareTo((3, 6)) >= 0);

    private static string[] ReadVersions(BoltFile database)
    {
        byte[]? storageVersion = EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta).GetValueOrDefault("storageVersion");
        string?[] versions = [storageVersion is null ? null : Encoding.UTF8.GetString(storageVersion), EtcdDatabase.ReadClusterVersion(database)];
        return [.. versions.OfType<string>()];
    }

    private static (int Major, int Minor) Parse(string version)
    {
        string[] parts = [.. version.Split('.'), "0"];
        return (ParseNumber(parts[0]), ParseNumber(parts[1]));
    }

    private static int ParseNumber(string part) =>
        int.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : int.MaxValue;
}
