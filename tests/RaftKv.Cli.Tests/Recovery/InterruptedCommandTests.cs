namespace RaftKv.Cli.Tests.Recovery;

/// <summary>A command that is killed after any of its writes can be repeated. A start gives the old state, the new one or a refusal.</summary>
[External]
public sealed class InterruptedCommandTests
{
    [Theory, Slow]
    [InlineData(DirectoryKind.KilledStore)]
    [InlineData(DirectoryKind.Counter)]
    [InlineData(DirectoryKind.Groups)]
    [InlineData(DirectoryKind.Survivor)]
    public async Task Forcing_a_new_cluster_can_be_killed_and_repeated(DirectoryKind kind)
    {
        using StoppedMember member = await StoppedMember.CreateAsync(kind);
        await KillAfterEachWriteAsync(member, RecoveryCommand.ForceArguments(member), () => RecoveryCommand.StartRaisedAsync(member), async () =>
        {
            if (!member.IsServer && await member.StartAsync("old") is { IsRefusal: false } old)
                Assert.Equal((Outcome.AllData, false), (old.Data, old.IsRaised));
            else
                Assert.Contains((await RecoveryCommand.StartRaisedAsync(member)).Data, (string?[])[null, Outcome.AllData, Outcome.WaitsForPeers]);
        });
    }

    [Theory, Slow]
    [InlineData("backup", "--embedded", "")]
    [InlineData("snapshot", "--embedded --members=1=127.0.0.1:1,2=127.0.0.1:2", "1")]
    [InlineData("snapshot", "--wal-dir=LOG", "")]
    [InlineData("snapshot", "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2", "a")]
    [InlineData("backups", "--wal-dir=LOG", "")]
    public async Task A_restore_can_be_killed_and_repeated(string source, string flags, string firstMember)
    {
        using StoppedMember member = await StoppedMember.CreateAsync(DirectoryKind.Empty);
        string directory = Path.Combine(member.Data, firstMember);
        string[] options = [.. flags.Split(' ').Select(flag => flag.Replace("LOG", member.Log, StringComparison.Ordinal))];
        Task<Outcome> StartAsync() => Outcome.OfAsync(() =>
        {
            if (!options.Contains("--embedded"))
                return member.StartServerOnAsync(directory, firstMember == "" ? options : ["--force-new-cluster"]);
            string cluster = firstMember == "" ? "raftkv" : StoreRecovery.ForceNewCluster(directory, "alone").NewClusterId;
            return StoppedMember.StartStoreAsync(new() { DataDirectory = directory, ClusterId = cluster });
        });

        string[] command = ["snapshot", "restore", member.Input(source), $"--data-dir={member.Data}", .. options];
        await KillAfterEachWriteAsync(member, command, StartAsync, async () =>
        {
            bool hasBegun = Directory.Exists(directory) && Directory.EnumerateFiles(directory, "*db*", SearchOption.AllDirectories).Any();
            Outcome start = await StartAsync();
            Assert.Contains(start.Data, (string?[])[null, Outcome.AllData, hasBegun ? null : Outcome.NoData]);
            // A refused start must not be in the way, and the directory of a member that has run must not be replaced.
            Assert.Equal(start.IsRefusal, !(await RecoveryCommand.RunToolAsync(command)).IsRefusal);
        });
    }

    [Theory, Slow]
    [InlineData(DirectoryKind.Store, "salvage")]
    [InlineData(DirectoryKind.KilledStore, "salvage")]
    [InlineData(DirectoryKind.LocalStore, "salvage")]
    [InlineData(DirectoryKind.Survivor, "export")]
    [InlineData(DirectoryKind.TakenOver, "discard-etcd")]
    public async Task A_command_that_keeps_the_member_as_it_is_can_be_killed_and_repeated(DirectoryKind kind, string name)
    {
        using StoppedMember member = await StoppedMember.CreateAsync(kind);
        // A start would write the checkpoint that a killed store lacks.
        string? before = kind == DirectoryKind.KilledStore ? Outcome.AllData : (await member.StartAsync()).Data;
        await KillAfterEachWriteAsync(
            member, [name, $"--data-dir={member.Data}", .. name == "discard-etcd" ? (string[])[] : [$"--output={member.Output}"]],
            RecoveryCommand.AllFor(member).Single(command => command.Name == name).ReadBackAsync!,
            async () => Assert.Equal(before, (await member.StartAsync()).Data));
    }

    private static async Task KillAfterEachWriteAsync(StoppedMember member, string[] command, Func<Task<Outcome>> readBack, Func<Task> checkStart)
    {
        List<FolderImage> images = await WriteStepper.RecordAsync(member.Root, command);
        Assert.InRange(images.Count, 4, 500);
        foreach (FolderImage image in images)
        {
            Exception? failure = await Record.ExceptionAsync(async () =>
            {
                image.PutBack();
                await checkStart();
                image.PutBack();
                // After its last write, a command is complete. An export then still closes the member's log.
                if (command[0] == "export" ? !image.Parts.SequenceEqual(images[^1].Parts) : image != images[^1])
                    await Tool.SucceedAsync(command);
                Outcome result = await readBack();
                Assert.True(result.Data == Outcome.AllData, result.ToString());
            });
            Assert.True(
                failure is null,
                $"Killed after write {images.IndexOf(image) + 1} of {images.Count}, with {string.Join(' ', image.Parts)}:\n{failure}");
        }
    }
}
