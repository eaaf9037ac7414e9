using System.Globalization;

namespace RaftKv.Backups;

/// <summary>The name of an empty file with which a history states that it replaces another one (docs/format.md).</summary>
/// <param name="History">The history that wrote it.</param>
/// <param name="Predecessor">The history that it replaces.</param>
/// <param name="Head">The id of the predecessor's last file then. A later file shows that both clusters are in use, and cancels the claim.</param>
/// <param name="SharedRevision">Revisions above this one may mean different writes in the two histories.</param>
internal sealed record Succession(ulong History, ulong Predecessor, long Head, long SharedRevision)
{
    private static readonly CultureInfo Plain = CultureInfo.InvariantCulture;

    /// <summary>Null for any other name.</summary>
    public static Succession? Parse(string name) => name.Split('-', '.') is [var own, var other, var file, var revision, "follows"]
        && ulong.TryParse(own, NumberStyles.AllowHexSpecifier, Plain, out ulong history)
        && ulong.TryParse(other, NumberStyles.AllowHexSpecifier, Plain, out ulong predecessor)
        && long.TryParse(file, NumberStyles.AllowHexSpecifier, Plain, out long head)
        && long.TryParse(revision, NumberStyles.None, Plain, out long shared)
        && new Succession(history, predecessor, head, shared) is var read && read.ToString() == name
            ? read
            : null;

    public override string ToString() => string.Create(Plain, $"{History:x16}-{Predecessor:x16}-{Head:x12}-{SharedRevision}.follows");
}
