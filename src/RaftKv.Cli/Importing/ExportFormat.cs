namespace RaftKv.Cli.Importing;

/// <summary>The JSON that one program exports. The user selects it, because text such as <c>main</c> is also valid Base64.</summary>
/// <param name="Name">The value of <c>--from</c>.</param>
/// <param name="Command">The command that writes it.</param>
internal sealed record ExportFormat(string Name, string Command)
{
    public static ExportFormat RaftKv { get; } = new("raftkv", "raftkv list --values -o json")
    {
        ListField = "keys",
        EntryFields = ["keyBase64", "valueBase64", "lease", "createRevision", "modRevision", "version"],
    };

    public static ExportFormat Consul { get; } = new("consul", "consul kv export")
    {
        EntryFields = ["flags", "namespace", "partition"],
        Base64Fields = ["value"],
    };

    public static ExportFormat Etcdctl { get; } = new("etcdctl", "etcdctl get -w json")
    {
        ListField = "kvs",
        FieldsBesideList = ["header", "count", "more"],
        EntryFields = ["lease", "create_revision", "mod_revision", "version"],
        Base64Fields = ["key", "value"],
        OmitsEmptyValues = true,
    };

    public static ExportFormat[] All { get; } = [RaftKv, Consul, Etcdctl];

    /// <summary>The field of the outer object that holds the entries, or null if the export is an array.</summary>
    public string? ListField { get; private init; }

    public string[] FieldsBesideList { get; private init; } = [];

    /// <summary>The fields that an entry may have besides <c>key</c> and <c>value</c>.</summary>
    public string[] EntryFields { get; private init; } = [];

    public string[] Base64Fields { get; private init; } = ["keyBase64", "valueBase64"];

    public bool OmitsEmptyValues { get; private init; }

    public bool IsOuterField(string? name) => name is not null && (name == ListField || FieldsBesideList.Contains(name));

    /// <summary>Names the flag for the program that writes a field, or returns null if none does.</summary>
    public static string? SuggestFlagFor(string? field) =>
        Array.Find(All, format => format.IsOuterField(field) || format.EntryFields.Contains(field)) is { } writer
            ? $"If {writer.Command} wrote the input, import it unchanged with --from {writer.Name}."
            : null;
}
