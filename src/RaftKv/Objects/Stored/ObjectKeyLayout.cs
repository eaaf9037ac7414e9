using System.Globalization;

namespace RaftKv.Objects;

/// <summary>The keys of one replicated object. Numbers in them are hexadecimal and of a fixed length, so that they sort.</summary>
internal sealed class ObjectKeyLayout
{
    /// <summary>The prefix of the keys of all objects.</summary>
    public const string RootPrefix = Machine.DroppedValueDetector.ObjectKeyPrefix;

    /// <summary>
    /// A flag in the ID part of an entry's key. It means that the sender reports no result until the entry's outcomes are recorded.
    /// </summary>
    private const long AwaitsOutcomeFlag = 1L << 47;

    private const int NameLengthMax = 64;
    private const int RevisionDigits = 12;
    private const int IdDigits = 16;

    private readonly string _entryPrefix;
    private readonly string _failurePrefix;
    private readonly string _declarationPrefix;
    private readonly string _chunkPrefix;

    /// <exception cref="ArgumentException">The name is empty, too long, or contains an invalid character.</exception>
    public ObjectKeyLayout(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > NameLengthMax
            || !name.All(static character => char.IsAsciiLetterOrDigit(character) || character is '-' or '_' or '.'))
        {
            throw new ArgumentException(
                $"The object name '{name}' is invalid. Use 1 to {NameLengthMax} ASCII letters, digits, '-', '_' or '.'.", nameof(name));
        }
        (ObjectName, _entryPrefix, _chunkPrefix) = (name, $"{RootPrefix}{name}/e", $"{RootPrefix}{name}/s");
        OutcomeWatermarkKey = KeyRange.Single($"{RootPrefix}{name}/g");
        SnapshotHeaderKey = KeyRange.Single($"{RootPrefix}{name}/h");
        EntryCounterKey = KeyRange.Single($"{RootPrefix}{name}/n");
        EntryKeys = KeyRange.Prefix(_entryPrefix);
        (_failurePrefix, _declarationPrefix) = ($"{RootPrefix}{name}/f", $"{RootPrefix}{name}/m");
        (FailureKeys, DeclarationKeys, ChunkKeys) =
            (KeyRange.Prefix(_failurePrefix), KeyRange.Prefix(_declarationPrefix), KeyRange.Prefix(_chunkPrefix));
        SchemaKey = KeyRange.Single($"{RootPrefix}{name}/k");
        HeaderAndDeclarationKeys = KeyRange.Between(SnapshotHeaderKey.Start, EntryCounterKey.Start);
        WatchedRange = KeyRange.Between(EntryKeys.Start, EntryCounterKey.End!.Value);
    }

    public string ObjectName { get; }

    /// <summary>The key of the current snapshot's header.</summary>
    public KeyRange SnapshotHeaderKey { get; }

    /// <summary>The key that is put with each entry. Its version is therefore the number of entries written so far.</summary>
    public KeyRange EntryCounterKey { get; }

    /// <summary>All entries. The log order is by mod revision, which the key order only approximates.</summary>
    public KeyRange EntryKeys { get; }

    /// <summary>The records of commands that failed.</summary>
    public KeyRange FailureKeys { get; }

    /// <summary>The key of the <see cref="CommandOutcomeWatermark"/>.</summary>
    public KeyRange OutcomeWatermarkKey { get; }

    /// <summary>The key of the stored <see cref="ObjectSchema"/>.</summary>
    public KeyRange SchemaKey { get; }

    /// <summary>The declarations of all replicas.</summary>
    public KeyRange DeclarationKeys { get; }

    /// <summary>The header, the schema and the declarations: all that decides whether a replica may store a snapshot.</summary>
    public KeyRange HeaderAndDeclarationKeys { get; }

    public KeyRange ChunkKeys { get; }

    /// <summary>The keys that a replica follows: all except the chunks.</summary>
    public KeyRange WatchedRange { get; }

    /// <summary>The key of a new entry.</summary>
    /// <param name="seenRevision">A revision that the writer has seen. It is lower than the entry's own revision.</param>
    /// <param name="id">A number that no other entry has.</param>
    /// <remarks>The extra zero before the ID distinguishes the key from those of release 0.1, which can still parse it.</remarks>
    public byte[] EntryKey(long seenRevision, long id) => KeyRange.ToUtf8($"{_entryPrefix}{seenRevision:x12}0{id | AwaitsOutcomeFlag:x16}");

    /// <inheritdoc cref="AwaitsOutcomeFlag"/>
    public bool HasAwaitsOutcomeFlag(ReadOnlySpan<byte> key) => HasFlags(key) && (ParseIdAndFlags(key) & AwaitsOutcomeFlag) != 0;

    /// <summary>Whether release 0.2 wrote the entry while no other build was running. It then reported a success without recording it.</summary>
    public bool SkipsOutcomeRecord(ReadOnlySpan<byte> key) => HasFlags(key) && !HasAwaitsOutcomeFlag(key);

    public byte[] FailureKey(long revision, long id) => KeyRange.ToUtf8($"{_failurePrefix}{revision:x12}{id:x16}");

    /// <summary>The failure records for the entries in an inclusive range of revisions.</summary>
    public KeyRange FailureKeysBetween(long firstRevision, long lastRevision) =>
        KeyRange.Between($"{_failurePrefix}{firstRevision:x12}", $"{_failurePrefix}{lastRevision + 1:x12}");

    public byte[] DeclarationKey(long memberId, long replicaId) => KeyRange.ToUtf8($"{_declarationPrefix}{memberId:x16}{replicaId:x16}");

    /// <summary>Extracts the ID from an entry's key.</summary>
    public long ParseEntryId(ReadOnlySpan<byte> key) => ParseIdAndFlags(key) & ~AwaitsOutcomeFlag;

    /// <summary>A key range that contains all entries up to a revision. It may also contain a few later ones.</summary>
    public KeyRange EntryKeysUpTo(long revision) => KeyRange.Between(_entryPrefix, $"{_entryPrefix}{revision:x12}");

    public byte[] ChunkKey(long revision, int index) => KeyRange.ToUtf8($"{_chunkPrefix}{revision:x12}{index:x8}");

    public KeyRange ChunkKeysOf(long revision) => KeyRange.Prefix($"{_chunkPrefix}{revision:x12}");

    public KeyRange ChunkKeysBetween(long firstRevision, long lastRevision) =>
        KeyRange.Between($"{_chunkPrefix}{firstRevision:x12}", $"{_chunkPrefix}{lastRevision + 1:x12}");

    public KeyRange ChunkKeysBefore(long revision) => KeyRange.Between(_chunkPrefix, $"{_chunkPrefix}{revision:x12}");

    /// <summary>All keys that decide outcomes: the failure records from the given revision onward, the settled revision and the header.</summary>
    public KeyRange OutcomeKeysFrom(long revision) => KeyRange.Between(KeyRange.ToUtf8($"{_failurePrefix}{revision:x12}"), SchemaKey.Start);

    private bool HasFlags(ReadOnlySpan<byte> key) => key.Length > _entryPrefix.Length + RevisionDigits + IdDigits;

    private long ParseIdAndFlags(ReadOnlySpan<byte> key) =>
        long.Parse(key[(_entryPrefix.Length + RevisionDigits)..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
}
