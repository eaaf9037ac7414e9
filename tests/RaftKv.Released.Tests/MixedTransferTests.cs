using System.Net;
using System.Text;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Released.Tests;

/// <summary>Members with a release's libraries and members with today's send each other their state.</summary>
public sealed class MixedTransferTests
{
    private const int Keys = 1500;

    /// <summary>Starts a member through the released API only.</summary>
    /// <returns>A function that takes <c>fill</c>, <c>overwrite</c>, <c>describe</c> or <c>stop</c>.</returns>
    public static async Task<Func<string, Task<string>>> StartAsync(string directory, int member, IPEndPoint[] addresses, bool activatesFormats)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, $"{member}"),
            NodeId = new NodeId(member + 1),
            Listen = addresses[member],
            Members = addresses.Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
            RequestTimeout = TimeSpan.FromMinutes(1),
            CheckpointBytes = 64 * 1024,
            LogSegmentBytes = 64 * 1024,
            LogBytesKeptMax = 0,
            ActivatesFormats = activatesFormats,
        });
        return async word =>
        {
            if (word == "stop")
            {
                await store.DisposeAsync();
                return "";
            }
            IEnumerable<int> numbers = word switch { "fill" => Enumerable.Range(0, Keys), "overwrite" => Enumerable.Range(1, 50), _ => [] };
            foreach (int[] some in numbers.Chunk(50))
                await Task.WhenAll(some.Select(number => store.PutAsync($"key/{number}", Value(number)).AsTask()));
            RangeResult all = await store.RangeAsync(KeyRange.All);
            return string.Join('\n', all.Items.Select(pair => $"{pair.KeyText} {pair.ModRevision} {pair.ValueText}"));
        };
    }

    [Theory, Long, Slow]
    [InlineData(false, true, false)]
    [InlineData(false, false, true)]
    [InlineData(true, true, false)]
    [InlineData(true, false, true)]
    [InlineData(true, false, false)]
    public async Task A_member_that_was_away_receives_the_state_of_the_others(bool activatesFormats, bool areSendersReleased, bool isReceiverReleased)
    {
        LibraryContext libraries = MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Task<Func<string, Task<string>>> Start(int member) => (member == 2 ? isReceiverReleased : areSendersReleased)
            ? libraries.Call<Task<Func<string, Task<string>>>>(
                typeof(MixedTransferTests), nameof(StartAsync), folder.Path, member, addresses, activatesFormats)
            : StartAsync(folder.Path, member, addresses, activatesFormats);
        // The receiver is part of the first quorum, because a leader would activate its newest format without a member that has never responded.
        Func<string, Task<string>>[] first = await Task.WhenAll(Start(0), Start(2));
        await first[1]("describe");
        Func<string, Task<string>>[] members = [first[0], await Start(1), first[1]];
        try
        {
            await members[1]("describe");
            await members[2]("stop");
            string expected = await members[0]("fill");
            // A released segment keeps its bytes as a spare file until new writes reuse it. After a slow checkpoint, the release comes too
            // late for the writes above to do that.
            await Until.True(
                async () =>
                {
                    expected = await members[0]("overwrite");
                    return !IsInLog(folder.Path, 0) && !IsInLog(folder.Path, 1);
                },
                "the senders have reused the segment of the first put");

            members[2] = await Start(2);

            Assert.Equal(expected, await members[2]("describe"));
            Assert.False(IsInLog(folder.Path, 2));
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member("stop")));
        }
    }

    // From inline values to those of several pages.
    private static string Value(int number) => $"value of {number}.".PadRight(number % 10 * 1500, (char)('a' + number % 26));

    // Whether a member's log still has the first put.
    private static bool IsInLog(string directory, int member)
    {
        try
        {
            return Directory.GetFiles(Path.Combine(directory, $"{member}", "wal"), "*.wal").Any(path =>
            {
                using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
                using StreamReader text = new(file, Encoding.Latin1);
                return text.ReadToEnd().Contains(Value(0), StringComparison.Ordinal);
            });
        }
        catch (FileNotFoundException)
        {
            // A segment was released during the search, so the result is unknown.
            return true;
        }
    }
}
