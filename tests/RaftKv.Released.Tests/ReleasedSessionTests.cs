using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Globalization;
using Microsoft.Extensions.Logging;
using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Released.Tests;

/// <summary>Up to machine format 9, members with the same log could store their sessions as different bytes. Format 10 reconciles them.</summary>
[Long]
public sealed class ReleasedSessionTests
{
    // One slice each of keys, history and sessions, and one that may have begun before.
    private const int SlicesAwaited = 4;

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithRecoveries), MemberType = typeof(ReleasedFiles))]
    public Task Members_that_batched_their_sessions_differently_agree_without_a_rebuild(string release) => RecoversAsync(release, "sessions", []);

    [Fact]
    public Task The_false_alarm_of_0_7_clears_without_forcing_or_a_rebuild() =>
        RecoversAsync(ReleaseManifest.CommitOf("0.7"), "disputed", [AlarmKind.Corrupt]);

    private static async Task RecoversAsync(string release, string name, AlarmKind[] storedAlarms)
    {
        using IDisposable ports = await FixedPorts.ReserveAsync(RecoveryLayout.SessionPorts);
        using ReleasedFiles files = new(release, name, "sessions");
        ConcurrentQueue<string> outcomes = [];
        using MeterListener listener = MixedAttestationTests.Listen(RecoveryLayout.SessionClusterId, outcomes);
        using EventRecorder events = new();
        List<KeyValueStore> members = [];
        try
        {
            foreach (NodeId id in Layout.Members)
            {
                members.Add(await KeyValueStore.OpenAsync(
                    RecoveryLayout.SessionMember(files.PathOf(name), id, RecoveryLayout.ShortAttestationInterval, events)));
                // Without a quorum, the alarms cannot have changed.
                if (members is [KeyValueStore only])
                    Assert.Equal(storedAlarms, only.Alarms.Current.Select(alarm => alarm.Kind).Distinct());
            }

            // Later releases wrote their sessions in format 10, so their members have no activation to report.
            if (release == ReleaseManifest.CommitOf("0.7"))
                await Until.True(() => events.Formats.Any(format => format.Machine >= 10), "format 10 is active");
            foreach (KeyValueStore member in members)
                Assert.Equal(files.Seen("sessions"), await Contents.DescribeAsync(member));
            await AgreeAsync(members, outcomes);

            Assert.Empty(await members[0].Alarms.ListAsync());
            Assert.DoesNotContain("diverged", outcomes);
            Assert.False(events.HasRebuild);
            foreach (KeyValueStore member in members)
            {
                await RemembersWritesAsync(member, files.Seen("sessions.ids"));
                await ReleasedDataTests.WritesAsync(member);
            }
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member.DisposeAsync().AsTask()));
        }
    }

    // A comparison before the activation may still raise the alarm, as in the release.
    private static Task AgreeAsync(List<KeyValueStore> members, ConcurrentQueue<string> outcomes) => Until.True(
        async () =>
        {
            // An idle cluster stops comparing. Unlike a put, a delete is accepted under the alarm.
            await members[0].DeleteAsync("missing");
            return outcomes.Reverse().TakeWhile(outcome => outcome == "sound").Count() >= members.Count * SlicesAwaited
                && members.All(member => member.Alarms.Current.Count == 0);
        },
        "the members have agreed for a whole pass, and have no alarm");

    private static async Task RemembersWritesAsync(KeyValueStore member, string sessions)
    {
        foreach (long session in sessions.Split(' ').Select(id => long.Parse(id, CultureInfo.InvariantCulture)))
        {
            foreach (int slot in RecoveryLayout.SparseSlots)
            {
                await member.WriteOnceAsync(Operation.Put($"{session}/{slot}", "once"), new WriteId(session, slot, Sequence: 1));
                Assert.Equal(1, (await member.GetAsync($"{session}/{slot}"))!.Version);
            }
        }
    }

    private sealed class EventRecorder : ILoggerFactory, ILogger
    {
        private const int FormatActivated = 12;
        private const int StateDiverged = 50;
        private const int StateRebuilt = 51;

        public ConcurrentQueue<LogFormat> Formats { get; } = [];

        public bool HasRebuild { get; private set; }

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id is StateDiverged or StateRebuilt)
                HasRebuild = true;
            if (eventId.Id == FormatActivated && state is IEnumerable<KeyValuePair<string, object?>> fields)
                Formats.Enqueue(fields.Select(pair => pair.Value).OfType<LogFormat>().Single());
        }

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
