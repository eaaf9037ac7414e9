using System.Collections;
using System.CommandLine;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli.Tests.Arguments;

/// <summary>Every command of <c>raftkv</c>, found in its command tree, refuses what it does not understand before it does anything.</summary>
public sealed class CommandOptionTests
{
    public static TheoryData<string> Commands =>
        [.. Leaves(OperatorCommandRunner.CreateSilentRootCommand(), "").Select(leaf => leaf.Name), "serve", "version", "help"];

    [Theory]
    [MemberData(nameof(Commands))]
    public async Task An_unknown_option_is_rejected_in_any_position(string name)
    {
        int arguments = Leaves(OperatorCommandRunner.CreateSilentRootCommand(), "").FirstOrDefault(leaf => leaf.Name == name).Command?.Arguments.Count
            ?? 0;
        foreach (string option in (string[])["--bogus", "--bogus=1", "-bogus"])
        {
            for (int given = 0; given <= arguments; given++)
            {
                for (int at = 0; at <= given; at++)
                {
                    string[] line = [.. name.Split(' '), .. Enumerable.Repeat("1", at), option, .. Enumerable.Repeat("1", given - at)];
                    (int exitCode, string output) = await RunAsync(line);
                    Assert.True(exitCode == 2 && output.Contains("-bogus", StringComparison.Ordinal), $"{string.Join(' ', line)}: {output}");
                }
            }
        }
    }

    [Theory]
    [InlineData("snapshot restore backup.db --data-dir=~/restored", "--data-dir is '~/restored'")]
    [InlineData("snapshot save gs://bucket/backup.db", "file is 'gs://bucket/backup.db'")]
    [InlineData("snapshot status s3://key:secret@bucket:1", "file is 's3://bucket:1'")]
    [InlineData("snapshot restore backups --data-dir s3://bucket/data", "--data-dir is 's3://bucket/data'")]
    [InlineData("get key --file --bogus", "raftkv get has no option --bogus")]
    public async Task A_path_or_value_that_is_probably_a_mistake_is_rejected(string line, string said)
    {
        (int exitCode, string output) = await RunAsync(line.Split(' '));

        Assert.StartsWith(said, output, StringComparison.Ordinal);
        Assert.Equal(2, exitCode);
    }

    [Theory]
    [InlineData("erase --wait 30s")]
    [InlineData("erase --wait 30")]
    [InlineData("status --timeout 2m")]
    [InlineData("status --wait 30s")]
    [InlineData("status --wait --voters 3")]
    [InlineData("status --wait false")]
    [InlineData("jobs run report --yes")]
    [InlineData("queues pause mails -y")]
    public async Task Durations_and_a_confirmation_that_is_not_needed_are_accepted(string line)
    {
        // Without credentials, a command ends after parsing and before it connects.
        (int exitCode, string output) = await RunAsync([.. line.Split(' '), "--peers=127.0.0.1:1"]);

        Assert.StartsWith("No credentials were given.", output, StringComparison.Ordinal);
        Assert.Equal(1, exitCode);
    }

    [Theory]
    [InlineData("erase --wait soon", "--wait is 'soon', but must be a number of seconds or a duration")]
    [InlineData("status --wait 5x", "--wait is '5x', but must be a number of seconds or a duration")]
    [InlineData("status --voters three", "'three' for option '--voters' as a whole number")]
    [InlineData("compact latest", "as a whole number")]
    public async Task An_invalid_number_or_duration_is_described_without_a_type_name(string line, string said)
    {
        (int exitCode, string output) = await RunAsync(line.Split(' '));

        Assert.Contains(said, output, StringComparison.Ordinal);
        Assert.Equal(2, exitCode);
    }

    [Theory]
    [InlineData("--secret -abc")]
    [InlineData("--secret=--abc")]
    [InlineData("-ojson")]
    [InlineData("-o json -y")]
    public async Task Values_that_begin_with_a_dash_and_short_options_are_still_accepted(string options) =>
        Assert.Equal(1, (await RunAsync(["delete", "key", .. options.Split(' ')])).ExitCode);

    [Theory]
    [InlineData("RAFTKV_BACKUP_FOLDER", "write ETCD_BACKUP_FOLDER")]
    [InlineData("RaftKv__Restore__Folder", "write ETCD_RESTORE_FOLDER")]
    [InlineData("RAFTKV_CLIENT_CERT_AUTH", "write ETCD_CLIENT_CERT_AUTH")]
    public void The_server_rejects_a_backup_or_security_variable_with_the_RAFTKV_prefix(string name, string output)
    {
        SettingsException refused = Assert.Throws<SettingsException>(() => SettingsReader.Read([], new Hashtable { [name] = "1" }));

        Assert.Contains(output, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_server_reports_unused_RAFTKV_variables_and_refuses_backups_inside_its_data_directory()
    {
        Hashtable variables = new() { ["RAFTKV_DATA_DIR"] = "a", ["RAFTKV_ENDPOINTS"] = "a", ["RAFTKV_CERT"] = "a", ["RAFTKV_USER"] = "a" };

        ServerSettings settings = new(SettingsReader.Read(["--data-dir=data"], variables));

        Assert.Equal("RAFTKV_DATA_DIR", Assert.Single(settings.IgnoredSettings).Name);
        Assert.Throws<SettingsException>(
            () => new ServerSettings(SettingsReader.Read(["--data-dir=data", "--backup-folder=data/backups"], variables)));
    }

    // With these variables a command that does run fails with exit code 1, before it connects.
    private static async Task<(int ExitCode, string Output)> RunAsync(string[] line)
    {
        using StringWriter output = new() { NewLine = "\n" };
        Dictionary<string, string> variables = new() { ["RAFTKV_ENDPOINTS"] = "none://", ["ETCD_PROXY"] = "on" };
        return (await CommandLine.RunAsync("raftkv", line, new Surroundings(output, output, variables, CancellationToken.None)), output.ToString());
    }

    private static IEnumerable<(string Name, Command? Command)> Leaves(Command command, string name) => command.Subcommands.Count == 0
        ? [(name, command)]
        : command.Subcommands.SelectMany(inner => Leaves(inner, $"{name} {inner.Name}".TrimStart()));
}
