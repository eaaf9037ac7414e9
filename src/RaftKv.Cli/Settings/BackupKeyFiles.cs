using System.Collections;
using System.CommandLine;
using RaftKv.Encryption;

namespace RaftKv.Cli.Settings;

/// <summary>The options for the backup encryption keys, of the server and of every command that reads or writes backups.</summary>
internal sealed class BackupKeyFiles(IDictionary variables)
{
    public const string Current = "backup-encryption-key-file";
    public const string Previous = "previous-backup-encryption-key-file";

    private readonly Option<string?> _current = new($"--{Current}") { Description = "a file with the key of encrypted backups" };
    private readonly Option<string?> _previous = new($"--{Previous}") { Description = "a file with the key from before a rotation" };

    /// <summary>Reads the server's keys.</summary>
    /// <exception cref="SettingsException">A file cannot be read, or holds no valid key.</exception>
    public static (string? Current, string? Previous) Read(FlagValues values) =>
        (ReadKeyFile($"--{Current}", values.Path(Current)), ReadKeyFile($"--{Previous}", values.Path(Previous)));

    public Command AddTo(Command command)
    {
        command.Add(_current);
        command.Add(_previous);
        return command;
    }

    /// <summary>Reads a command's keys.</summary>
    /// <inheritdoc cref="Read(FlagValues)"/>
    public BackupKeys Read(ParseResult parsed) => new(
        Key(parsed, _current, nameof(KeyValueStoreOptions.BackupEncryptionKey)),
        Key(parsed, _previous, nameof(KeyValueStoreOptions.PreviousBackupEncryptionKey)));

    private static string? ReadKeyFile(string setting, string? path)
    {
        if (SecretFile.FindError(setting, path) is { } error)
            throw new SettingsException(error);
        try
        {
            return path is null ? null : ValidateKey($"The key in {setting}", File.ReadAllText(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"{setting} cannot be read: {e.Message}");
        }
    }

    private static string? ValidateKey(string setting, string? key) =>
        BackupKeys.Validate(setting, key) is { } error ? throw new SettingsException(error) : key;

    // Tries the option, this tool's environment variables, and then those of a server and an application, so that it works in their containers.
    private string? Key(ParseResult parsed, Option<string?> option, string setting)
    {
        string file = option.Name[2..].Replace('-', '_').ToUpperInvariant();
        string? FromFile(string variable) => ReadKeyFile(variable, Variable(variable));
        string? FromText(string variable) => ValidateKey(variable, Variable(variable));
        return ReadKeyFile(option.Name, parsed.GetValue(option)) ?? FromText($"RAFTKV_{file[..^"_FILE".Length]}") ?? FromFile($"RAFTKV_{file}")
            ?? FromFile($"ETCD_{file}") ?? FromText($"RaftKv__{setting}");
    }

    private string? Variable(string name) => variables[name] is string { Length: > 0 } value ? value : null;
}
