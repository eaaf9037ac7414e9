using System.Text;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting.Jobs;
using RaftKv.Raft;
using static RaftKv.Hosting.Tests.Jobs.JobFleet;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>Registration, due times and the stored state of a job, without a store.</summary>
public sealed class JobScheduleTests
{
    // Format version 1. Every later build must read it.
    private const string Version1 = """
        {"version":1,"schedule":{"cron":"0 2 * * *","timeZone":"Europe/Berlin"},"cursor":"2031-01-03T02:00:00+01:00",
        "completed":[{"from":"2031-01-01T12:00:00+00:00","to":"2031-01-03T02:00:00+01:00"}],"hasPeers":true,
        "pending":"2031-01-04T02:00:00+01:00","failures":2,"retryAt":"2031-01-04T01:00:04+00:00",
        "lastRun":{"dueTime":"2031-01-03T02:00:00+01:00","endedAt":"2031-01-03T01:00:07.5+00:00"},
        "lastFailure":{"dueTime":"2031-01-04T02:00:00+01:00","endedAt":"2031-01-04T01:00:02+00:00","error":"IOException: No printer."}}
        """;

    private const string Version1Interval = """
        {"version":1,"schedule":{"interval":"1.00:05:00"},"cursor":"2031-01-01T12:00:00+00:00","completed":[],"hasPeers":false,"failures":0}
        """;

    [Theory]
    [InlineData("report", "0 2 * *", "UTC", "'0 2 * *' is not a cron expression")]
    [InlineData("report", "0 25 * * *", "UTC", "Hours")]
    [InlineData("report", "", "UTC", "'' is not a cron expression")]
    [InlineData("report", "0 0 2 * * * 2031", "UTC", "Use five fields")]
    [InlineData("report", "H 2 * * *", "UTC", "Jitter (H) is not supported")]
    [InlineData("report", "0 2 30 2 *", "UTC", "is never due")]
    [InlineData("report", "0 2 * * *", "Europe/Atlantis", "The time zone 'Europe/Atlantis' is unknown")]
    [InlineData("report", "0 2 * * *", "Europe", "The time zone 'Europe' is unknown")]
    [InlineData("report", "0 2 * * *", "", "The time zone '' is unknown")]
    [InlineData("a/b", "0 2 * * *", "UTC", "is invalid")]
    [InlineData("", "0 2 * * *", "UTC", "is invalid")]
    [InlineData("taken", "0 2 * * *", "UTC", "already has a job")]
    public void An_invalid_job_is_rejected_with_its_name_and_the_reason(string name, string cron, string zone, string reason)
    {
        RaftKvBuilder store = new RaftKvBuilder(new ServiceCollection()).AddJob<Report>("taken", "@daily", "UTC");

        string message = Assert.Throws<ArgumentException>(() => store.AddJob<Report>(name, cron, zone)).Message;

        Assert.Contains($"'{name}'", message, StringComparison.Ordinal);
        Assert.Contains(reason, message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(-10_000)]
    [InlineData(long.MaxValue)]
    public void An_interval_out_of_range_is_rejected(long ticks) => Assert.Contains(
        "between 100 ms and ten years",
        Assert.Throws<ArgumentException>(() => new RaftKvBuilder(new ServiceCollection()).AddJob<Report>("report", new TimeSpan(ticks))).Message,
        StringComparison.Ordinal);

    [Theory]
    [InlineData("30 2 * * *", "Europe/Berlin", "2031-03-29")]
    [InlineData("30 2 * * *", "Europe/Berlin", "2031-10-25")]
    [InlineData("*/20 * * * *", "Europe/Berlin", "2031-10-25")]
    [InlineData("15 10,40 1,2 * * *", "Australia/Lord_Howe", "2031-04-04")]
    [InlineData("0 0 * * *", "America/Santiago", "2031-09-06")]
    public void The_latest_missed_time_is_correct_around_a_daylight_saving_change(string cron, string zone, string start)
    {
        Requires.IanaTimeZones();
        JobSchedule schedule = Create(new ScheduleDefinition { Cron = cron, TimeZone = zone });
        List<DateTimeOffset> all = [schedule.NextDueTime(Time(start))!.Value];
        while (all[^1] < Time(start).AddDays(5))
            all.Add(schedule.NextDueTime(all[^1])!.Value);
        SplittableRandom random = new(1);

        for (int round = 0; round < 500; round++)
        {
            DateTimeOffset after = Time(start).AddTicks(random.Next(2 * TimeSpan.TicksPerDay));
            DateTimeOffset until = after.AddTicks(random.Next(2 * TimeSpan.TicksPerDay));
            Assert.Equal(all.Cast<DateTimeOffset?>().LastOrDefault(due => due > after && due <= until), schedule.LastDueTime(after, until));
        }
    }

    [Fact]
    public void Random_clock_jumps_never_complete_a_due_time_twice_and_the_state_stays_small()
    {
        JobSchedule schedule = Create(new ScheduleDefinition { Interval = TimeSpan.FromHours(1) });
        for (ulong seed = 1; seed <= 20; seed++)
        {
            SplittableRandom random = new(seed);
            DateTimeOffset now = Time("2031-01-01");
            JobState state = new() { Version = 1, Schedule = schedule.Definition, Cursor = now, Completed = [] };
            HashSet<DateTimeOffset> completed = [];
            for (int step = 0; step < 300; step++)
            {
                now = now.AddMinutes(random.Chance(0.2) ? random.Next(6000) - 3000 : random.Next(90));
                state = state.IsCursorFarAheadOf(now) ? state.RewindCursor(now) : state;
                if (state.FindDueTime(schedule, now, seed % 2 == 0 ? MissedRuns.RunOnce : MissedRuns.RunAll) is not { } due)
                    continue;
                Assert.True(completed.Add(due), $"Seed {seed} repeats {due:O}.");
                state = state.WithCompletedRun(schedule, due, now);
                Assert.InRange(state.Completed.Count, 1, 8);
            }
            Assert.NotEmpty(completed);
        }
    }

    [Fact]
    public void A_state_of_format_version_1_is_read_and_written_unchanged()
    {
        Requires.IanaTimeZones();
        JobState state = Read(Version1);

        Assert.Equal((Time("2031-01-04 01:00"), 2, "IOException: No printer."), (state.Pending, state.Failures, state.LastFailure?.Error));
        Assert.Equal(Time("2031-01-05 01:00"), state.FindNextDueTime(Create(state.Schedule)));
        Assert.Equal(new TimeSpan(1, 0, 5, 0), Read(Version1Interval).Schedule.Interval);
        Assert.All(
            [Version1, Version1Interval], static text => Assert.Equal(text.ReplaceLineEndings(""), Encoding.UTF8.GetString(Read(text).Serialize())));
    }

    [Theory]
    [InlineData("""{"version":2,"cursor":7}""", "has format version 2")]
    [InlineData("""{"version":1}""", "is not the state of a job")]
    [InlineData("""{"version":1,"schedule":null,"cursor":"2031-01-01T12:00:00Z","completed":[]}""", "is not the state of a job")]
    [InlineData("""{"version":1,"schedule":{},"cursor":"2031-01-01T12:00:00Z","completed":[null]}""", "is not the state of a job")]
    [InlineData("null", "is not the state of a job")]
    [InlineData("", "is not the state of a job")]
    public void A_damaged_or_newer_state_is_refused_with_its_key(string text, string reason) =>
        Assert.Contains($"'{StateKey}' {reason}", Assert.Throws<InvalidDataException>(() => Read(text)).Message, StringComparison.Ordinal);

    internal static JobSchedule Create(ScheduleDefinition definition)
    {
        Assert.True(JobSchedule.TryCreate(definition, out JobSchedule? schedule, out string? error), error);
        return schedule;
    }

    private static JobState Read(string text) => JobState.Deserialize(new KeyValue
    {
        Key = Encoding.UTF8.GetBytes(StateKey), Value = Encoding.UTF8.GetBytes(text), CreateRevision = 2, ModRevision = 2, Version = 1,
    });
}
