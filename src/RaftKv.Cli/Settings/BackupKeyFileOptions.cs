using System.Collections;
using System.CommandLine;
using RaftKv.Encryption;

namespace RaftKv.Cli.Settings;

/// <summary>The options for the backup encryption keys, of the server and of every command that reads or writes backups.</summary>
internal sealed class BackupKeyFileOptions(IDictionary environmentVariables)
{
    public const string CurrentKeyFlag = "backup-encryption-key-file";
    public const string PreviousKeyFlag = "previous-backup-encryption-key-file";

    private readonly Option<string?> _currentKeyOption = new($"--{CurrentKeyFlag}") { Description = "a file with the key of encrypted backups" };
    private readonly Option<string?> _previousKeyOption = new($"--{PreviousKeyFlag}") { Description = "a file with the key from before a rotation" };

    /// <summary>Reads the server's keys.</summary>
    /// <exception cref="SettingsException">A file cannot be read, or holds no valid key.</exception>
    public static (string? Current, string? Previous) ReadKeys(FlagValues flags) => (
        ReadKeyFile($"--{CurrentKeyFlag}", flags.GetTextOrNull(CurrentKeyFlag), encrypts: flags.GetTextOrNull("backup-folder") is not null),
        ReadKeyFile($"--{PreviousKeyFlag}", flags.GetTextOrNull(PreviousKeyFlag)));

    public Command AddTo(Command command)
    {
        command.Add(_currentKeyOption);
        command.Add(_previousKeyOption);
        return command;
    }

    /// <summary>Reads a command's keys.</summary>
    /// <inheritdoc cref="ReadKeys(FlagValues)"/>
    public BackupKeyRing ReadKeys(ParseResult parsed) => new(
        ResolveKey(parsed, _currentKeyOption, nameof(KeyValueStoreOptions.BackupEncryptionKey)),
        ResolveKey(parsed, _previousKeyOption, nameof(KeyValueStoreOptions.PreviousBackupEncryptionKey)));

    /// <summary>Reads the key with which a command encrypts a new backup. Returns null for a plain backup.</summary>
    /// <inheritdoc cref="ReadKeys(FlagValues)"/>
    public BackupKey? ReadEncryptionKey(ParseResult parsed)
    {
        if (ResolveKey(parsed, _currentKeyOption, nameof(KeyValueStoreOptions.BackupEncryptionKey), encrypts: true) is { } key)
            return new BackupKey(key);
        string[] variables =
            ["RAFTKV_BACKUP_ENCRYPTION_KEY", "RAFTKV_BACKUP_ENCRYPTION_KEY_FILE", "ETCD_BACKUP_ENCRYPTION_KEY_FILE", "RaftKv__BackupEncryptionKey"];
        return Array.Find(variables, environmentVariables.Contains) is { } blankVariable
            ? throw new SettingsException(BackupKeyRing.DescribeBlankKey(blankVariable))
            : null;
    }

    private static string? ReadKeyFile(string settingName, string? path, bool encrypts = false)
    {
        if (SecretFileValidator.FindError(settingName, path) is { } error)
            throw new SettingsException(error);
        try
        {
            return path is null ? null : ValidateKey($"The key in {settingName}", File.ReadAllText(path), encrypts);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"{settingName} cannot be read: {e.Message}");
        }
    }

    private static string? ValidateKey(string settingName, string? key, bool encrypts) =>
        BackupKeyRing.GetValidationError(settingName, key, encrypts) is { } error ? throw new SettingsException(error) : key;

    // Tries the option, this tool's environment variables, and then those of a server and an application, so that it works in their containers.
    private string? ResolveKey(ParseResult parsed, Option<string?> option, string settingName, bool encrypts = false)
    {
        string variableSuffix = option.Name[2..].Replace('-', '_').ToUpperInvariant();
        string? ReadKeyFromFileVariable(string variable) => ReadKeyFile(variable, ReadEnvironmentVariable(variable), encrypts);
        string? ReadKeyFromTextVariable(string variable) => ValidateKey(variable, ReadEnvironmentVariable(variable), encrypts);
        return ReadKeyFile(option.Name, parsed.GetValue(option), encrypts)
            ?? ReadKeyFromTextVariable($"RAFTKV_{variableSuffix[..^"_FILE".Length]}") ?? ReadKeyFromFileVariable($"RAFTKV_{variableSuffix}")
            ?? ReadKeyFromFileVariable($"ETCD_{variableSuffix}") ?? ReadKeyFromTextVariable($"RaftKv__{settingName}");
    }

    private string? ReadEnvironmentVariable(string name) => environmentVariables[name] is string { Length: > 0 } value ? value : null;
}
