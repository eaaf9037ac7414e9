using System.Globalization;

namespace RaftKv.Objects;

/// <summary>The keys of one replicated object. Numbers in them are hexadecimal and of a fixed length, so that they sort.</summary>
internal sealed class ObjectKeys
{
    /// <summary>The prefix of the keys of all objects.</summary>
    public const string Root = Machine.DroppedValues.ObjectRoot;

    /// <summary>
    /// A flag in the ID part of an entry's key. It means that the sender reports no result until the entry's outcomes are recorded.
    /// </summary>
    private const long AwaitsOutcomeFlag = 1L << 47;

    private const int NameLengthMax = 64;
    private const int RevisionDigits = 12;
    private const int IdDigits = 16;

    private readonly string _entries;
    private readonly string _failures;
    private readonly string _declarations;
    private readonly string _chunks;

    /// <exception cref="ArgumentException">The name is empty, too long, or contains an invalid character.</exception>
    public ObjectKeys(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > NameLengthMax || !name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.'))
        {
            throw new ArgumentException(
                $"The object name '{name}' is invalid. Use 1 to {NameLengthMax} ASCII letters, digits, '-', '_' or '.'.", nameof(name));
        }
        (Name, _entries, _chunks) = (name, $"{Root}{name}/e", $"{Root}{name}/s");
        RecordedRevision = KeyRange.Single($"{Root}{name}/g");
        Header = KeyRange.Single($"{Root}{name}/h");
        Counter = KeyRange.Single($"{Root}{name}/n");
        Entries = KeyRange.Prefix(_entries);
        (_failures, _declarations) = ($"{Root}{name}/f", $"{Root}{name}/m");
        (Failures, Declarations, Chunks) = (KeyRange.Prefix(_failures), KeyRange.Prefix(_declarations), KeyRange.Prefix(_chunks));
        Schema = KeyRange.Single($"{Root}{name}/k");
        HeaderAndDeclarations = KeyRange.Between(Header.Start, Counter.Start);
        WatchedRange = KeyRange.Between(Entries.Start, Counter.End!.Value);
    }

    public string Name { get; }

    /// <summary>The key of the current snapshot's header.</summary>
    public KeyRange Header { get; }

    /// <summary>The key that is put with each entry. Its version is therefore the number of entries written so far.</summary>
    public KeyRange Counter { get; }

    /// <summary>All entries. The log order is by mod revision, which the key order only approximates.</summary>
    public KeyRange Entries { get; }

    /// <summary>The records of commands that failed.</summary>
    public KeyRange Failures { get; }

    /// <summary>The key of the <see cref="OutcomeWatermark"/>.</summary>
    public KeyRange RecordedRevision { get; }

    /// <summary>The key of the stored <see cref="ObjectSchema"/>.</summary>
    public KeyRange Schema { get; }

    /// <summary>The declarations of all replicas.</summary>
    public KeyRange Declarations { get; }

    /// <summary>The header, the schema and the declarations: all that decides whether a replica may store a snapshot.</summary>
    public KeyRange HeaderAndDeclarations { get; }

    public KeyRange Chunks { get; }

    /// <summary>The keys that a replica follows: all except the chunks.</summary>
    public KeyRange WatchedRange { get; }

    /// <summary>The key of a new entry.</summary>
    /// <param name="seenRevision">A revision that the writer has seen. It is lower than the entry's own revision.</param>
    /// <param name="id">A number that no other entry has.</param>
    /// <remarks>The extra zero before the ID distinguishes the key from those of release 4ad1ca47, which can still parse it.</remarks>
    public byte[] Entry(long seenRevision, long id) => KeyRange.Bytes($"{_entries}{seenRevision:x12}0{id | AwaitsOutcomeFlag:x16}");

    /// <inheritdoc cref="AwaitsOutcomeFlag"/>
    public bool AwaitsOutcome(ReadOnlySpan<byte> key) => HasFlags(key) && (ParseIdAndFlags(key) & AwaitsOutcomeFlag) != 0;

    /// <summary>Whether release dc9170f0 wrote the entry while no other build was running. It then reported a success without recording it.</summary>
    public bool SkipsOutcomeRecord(ReadOnlySpan<byte> key) => HasFlags(key) && !AwaitsOutcome(key);

    public byte[] Failure(long revision, long id) => KeyRange.Bytes($"{_failures}{revision:x12}{id:x16}");

    /// <summary>The failure records for the entries in an inclusive range of revisions.</summary>
    public KeyRange FailuresOf(long first, long last) => KeyRange.Between($"{_failures}{first:x12}", $"{_failures}{last + 1:x12}");

    public byte[] Declaration(long member, long replica) => KeyRange.Bytes($"{_declarations}{member:x16}{replica:x16}");

    /// <summary>Extracts the ID from an entry's key.</summary>
    public long IdOf(ReadOnlySpan<byte> key) => ParseIdAndFlags(key) & ~AwaitsOutcomeFlag;

    /// <summary>A key range that contains all entries up to a revision. It may also contain a few later ones.</summary>
    public KeyRange EntriesUpTo(long revision) => KeyRange.Between(_entries, $"{_entries}{revision:x12}");

    public byte[] Chunk(long revision, int index) => KeyRange.Bytes($"{_chunks}{revision:x12}{index:x8}");

    public KeyRange ChunksOf(long revision) => KeyRange.Prefix($"{_chunks}{revision:x12}");

    public KeyRange ChunksBetween(long first, long last) => KeyRange.Between($"{_chunks}{first:x12}", $"{_chunks}{last + 1:x12}");

    public KeyRange ChunksBefore(long revision) => KeyRange.Between(_chunks, $"{_chunks}{revision:x12}");

    /// <summary>All keys that decide outcomes: the failure records from the given revision onward, the settled revision and the header.</summary>
    public KeyRange OutcomesFrom(long revision) => KeyRange.Between(KeyRange.Bytes($"{_failures}{revision:x12}"), Schema.Start);

    private bool HasFlags(ReadOnlySpan<byte> key) => key.Length > _entries.Length + RevisionDigits + IdDigits;

    private long ParseIdAndFlags(ReadOnlySpan<byte> key) =>
        long.Parse(key[(_entries.Length + RevisionDigits)..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
}
