using System.Globalization;

namespace RaftKv.Objects;

/// <summary>The keys of one replicated object. Numbers in them are hexadecimal and of a fixed length, so that they sort.</summary>
internal sealed class ObjectKeys
{
    /// <summary>What the keys of all objects begin with.</summary>
    public const string Root = "raftkv/objects/";

    private const int NameLengthMax = 64;
    private const int RevisionDigits = 12;

    private readonly string _entries;
    private readonly string _chunks;

    /// <exception cref="ArgumentException">The name is none.</exception>
    public ObjectKeys(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > NameLengthMax || !name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.'))
            throw new ArgumentException($"'{name}' cannot name an object: use 1 to {NameLengthMax} of a-z, A-Z, 0-9, '-', '_', '.'.", nameof(name));
        (Name, _entries, _chunks) = (name, $"{Root}{name}/e", $"{Root}{name}/s");
        Header = KeyRange.Single($"{Root}{name}/h");
        Counter = KeyRange.Single($"{Root}{name}/n");
        Entries = KeyRange.Prefix(_entries);
        Followed = KeyRange.Between(Entries.Start, Counter.End!.Value);
    }

    public string Name { get; }

    /// <summary>The key that says which snapshot counts.</summary>
    public KeyRange Header { get; }

    /// <summary>The key that is put with each entry, so that its version says how many there have been.</summary>
    public KeyRange Counter { get; }

    /// <summary>All entries. Their order is that of their revisions, which is only about that of their keys.</summary>
    public KeyRange Entries { get; }

    /// <summary>The entries, the header and the counter.</summary>
    public KeyRange Followed { get; }

    /// <summary>The key of a new entry.</summary>
    /// <param name="seen">A revision that its writer has seen, so one before its own.</param>
    /// <param name="id">A number that no other entry has.</param>
    public byte[] Entry(long seen, long id) => KeyRange.Bytes($"{_entries}{seen:x12}{id:x16}");

    /// <summary>The id in the key of an entry.</summary>
    public long IdOf(ReadOnlySpan<byte> key) =>
        long.Parse(key[(_entries.Length + RevisionDigits)..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    /// <summary>Where all entries up to a revision are, among a few later ones.</summary>
    public KeyRange EntriesUpTo(long revision) => KeyRange.Between(_entries, $"{_entries}{revision:x12}");

    public byte[] Chunk(long revision, int index) => KeyRange.Bytes($"{_chunks}{revision:x12}{index:x8}");

    public KeyRange ChunksOf(long revision) => KeyRange.Prefix($"{_chunks}{revision:x12}");

    public KeyRange ChunksBefore(long revision) => KeyRange.Between(_chunks, $"{_chunks}{revision:x12}");
}
