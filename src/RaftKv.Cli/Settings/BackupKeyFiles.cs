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
        (KeyIn($"--{Current}", values.Path(Current)), KeyIn($"--{Previous}", values.Path(Previous)));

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

    private static string? KeyIn(string setting, string? path)
    {
        if (SecretFile.Mistake(setting, path) is { } mistake)
            throw new SettingsException(mistake);
        try
        {
            return path is null ? null : Checked($"The key in {setting}", File.ReadAllText(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"{setting} cannot be read: {e.Message}");
        }
    }

    private static string? Checked(string setting, string? key) =>
        BackupKeys.Mistake(setting, key) is { } mistake ? throw new SettingsException(mistake) : key;

    // Tries the option, this tool's environment variables, and then those of a server and an application, so that it works in their containers.
    private string? Key(ParseResult parsed, Option<string?> option, string setting)
    {
        string file = option.Name[2..].Replace('-', '_').ToUpperInvariant();
        string? FromFile(string variable) => KeyIn(variable, Variable(variable));
        string? FromText(string variable) => Checked(variable, Variable(variable));
        return KeyIn(option.Name, parsed.GetValue(option)) ?? FromText($"RAFTKV_{file[..^"_FILE".Length]}") ?? FromFile($"RAFTKV_{file}")
            ?? FromFile($"ETCD_{file}") ?? FromText($"RaftKv__{setting}");
    }

    private string? Variable(string name) => variables[name] is string { Length: > 0 } value ? value : null;
}
