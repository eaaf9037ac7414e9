using System.Runtime.CompilerServices;
using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>etcd's own client against this server: the same answers to the same commands as it got from etcd.</summary>
public sealed class EtcdctlTests
{
    public static TheoryData<string> Stories => new(Story.Names);

    [Theory, External, Slow]
    [MemberData(nameof(Stories))]
    public async Task Etcdctl_commands_print_the_same_output_as_with_etcd(string name)
    {
        string version = await Etcdctl.VersionAsync();
        Story story = new(name);
        IReadOnlyList<string>? recorded = story.Recorded(version);
        Assert.SkipWhen(recorded is null, $"Nothing was recorded with etcdctl {version}.");
        await using TestServer server = await TestServer.StartAsync(Story.Flags);
        IReadOnlyList<string> steps = await story.RunAsync(server);
        List<string> wrong = [];
        foreach ((string expected, string step) in recorded!.Zip(steps))
        {
            if (expected.TrimEnd('\n') != step.TrimEnd('\n'))
                wrong.Add($"etcd {expected.TrimEnd('\n')}\nhere {step.TrimEnd('\n')}");
        }
        Assert.True(wrong.Count == 0, string.Join("\n\n", wrong));
        Assert.Equal(recorded!.Count, steps.Count);
    }

    /// <summary>Asks the etcd that is installed, and keeps what it answers: <c>Scripts/record.sh</c> runs it.</summary>
    [Fact(Explicit = true), Long]
    public async Task Record_what_etcd_answers()
    {
        string folder = Path.Combine(Path.GetDirectoryName(OwnFile())!, "..", "Stories", await Etcdctl.VersionAsync());
        foreach (string name in Story.Names)
        {
            TestServer? etcd = await TestServer.StartEtcdAsync(Story.Flags);
            Assert.SkipWhen(etcd is null, "etcd is not installed.");
            await using (etcd)
                Story.Record(folder, name, await new Story(name).RunAsync(etcd!));
        }
    }

    private static string OwnFile([CallerFilePath] string path = "") => path;
}
