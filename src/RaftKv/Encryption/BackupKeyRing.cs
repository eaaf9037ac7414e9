namespace RaftKv.Encryption;

/// <summary>The key that encrypts new backups, and all keys that may decrypt existing ones.</summary>
internal sealed class BackupKeyRing
{
    private const int KeyLengthMin = 32;

    private readonly BackupKey[] _keys;

    /// <param name="current">The key for new files, or null to write plain files.</param>
    /// <param name="previous">A key that is used only for reading, or null.</param>
    public BackupKeyRing(string? current, string? previous)
    {
        _keys = [.. new[] { current, previous }.OfType<string>().Select(static text => new BackupKey(text))];
        Current = current is null ? null : _keys[0];
    }

    private BackupKeyRing(BackupKey? current, BackupKey[] keys) => (Current, _keys) = (current, keys);

    public static BackupKeyRing None { get; } = new(current: null, previous: null);

    public BackupKey? Current { get; }

    /// <summary>The ID of <see cref="Current"/>, or 0 if new files are not encrypted.</summary>
    public long CurrentId => Current?.Id ?? 0;

    public bool IsEmpty => _keys.Length == 0;

    /// <summary>Validates a configured key. The message never includes the key.</summary>
    /// <param name="settingName">The name of the setting.</param>
    /// <param name="key">Its value.</param>
    /// <param name="encrypts">Whether new backups are saved with the key. A key that only decrypts may be weaker.</param>
    public static string? GetValidationError(string settingName, string? key, bool encrypts = false) => key switch
    {
        null => null,
        _ when SecretRedactor.IsPath(key) =>
            $"{settingName} looks like the path of a file, but must be the key itself. An application reads the file with "
            + "File.ReadAllText(path) or AddKeyPerFile, and raftkv takes the path as --backup-encryption-key-file.",
        _ when key.Trim().Length < KeyLengthMin =>
            $"{settingName} must have {KeyLengthMin} characters or more. Generate a key with 'openssl rand -hex 32'.",
        _ when PlaceholderSecretDetector.IsPlaceholder(key) =>
            $"{settingName} looks like a placeholder. Check that the variable was expanded, or generate a key with 'openssl rand -hex 32'.",
        _ when encrypts && PlaceholderSecretDetector.IsGuessable(key) =>
            $"{settingName} looks like a placeholder, so anyone could decrypt new backups. Generate a key with 'openssl rand -hex 32'. "
            + "If backups were saved with the placeholder, keep it as the previous key.",
        _ => null,
    };

    /// <summary>Describes a setting for the key that is present but empty, as an unset variable leaves it.</summary>
    public static string DescribeBlankKey(string settingName) =>
        $"{settingName} is empty, so the backups would not be encrypted. Give it a value, or remove it to save plain backups.";

    public BackupKey? Find(long id) => Array.Find(_keys, key => key.Id == id);

    /// <summary>Whether these keys can read a file with the given key ID.</summary>
    public bool CanRead(long id) => id == 0 || Find(id) is not null;

    public BackupKeyRing Union(BackupKeyRing otherRing) =>
        new(Current ?? otherRing.Current, [.. _keys.Concat(otherRing._keys).DistinctBy(static key => key.Id)]);

    /// <summary>Whether a restore with these keys must distrust a file with the given key ID, which is 0 for a plain file.</summary>
    public bool Distrusts(long keyId) => keyId == 0 && Current is not null;

    /// <summary>Explains why a plain file is refused, in a phrase that follows the file's name or "it".</summary>
    public static string DescribePlainFile(string remedy) =>
        $"is not encrypted, although there is an encryption key, so anyone with write access could have put it there. If you trust it, {remedy}";

    /// <summary>Describes a key that is not among these, in a phrase that follows "is encrypted with".</summary>
    public string DescribeMissingKey(long id) => $"key {BackupKey.FormatId(id)}, but " + (IsEmpty
        ? "no backup encryption key is set"
        : $"the backup encryption key is {string.Join(" or ", _keys.Select(static key => BackupKey.FormatId(key.Id)))}");
}
