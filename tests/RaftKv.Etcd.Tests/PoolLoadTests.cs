using RaftKv.Cli;

namespace RaftKv.Etcd.Tests;

/// <summary>Source: <see cref="PoolLoad"/>: the server's pool has one thread only while nobody waits for a second.</summary>
public sealed class PoolLoadTests
{
    private readonly PoolLoad _load = new();
    private PoolLoad.Sample _now;

    [Theory]
    [InlineData(5000, 0.3, false, true)]
    [InlineData(100, 0.01, false, false)]
    [InlineData(5000, 0.9, false, false)]
    [InlineData(5000, 0.3, true, false)]
    public void One_thread_is_for_many_short_pieces_of_work(int perSecond, double processors, bool isWorking, bool isLight)
    {
        Pass(perSecond, processors, isWorking);
        Assert.Equal(isLight, _load.IsLight);
    }

    [Fact]
    public void A_piece_that_takes_long_ends_it_with_the_second_sample()
    {
        Pass();
        Pass(isWorking: true);
        Pass(isWorking: true);
        Assert.True(_load.IsLight);
        Pass(perSecond: 0, isWorking: true);
        Assert.False(_load.IsLight);
    }

    [Fact]
    public void Work_that_waits_at_every_sample_ends_it_and_work_that_waits_at_most_does_not()
    {
        Pass();
        for (int sample = 0; sample < 1000; sample++)
        {
            Pass(isWorking: true, isWaiting: sample % 4 != 3);
            Assert.True(_load.IsLight);
        }
        for (int sample = 0; sample < PoolLoad.BackloggedSamplesMax; sample++)
            Pass(isWorking: true, isWaiting: true);
        Assert.False(_load.IsLight);
    }

    [Fact]
    public void Long_pieces_that_come_all_the_time_leave_many_threads_nearly_all_the_time()
    {
        TimeSpan narrow = default;
        while (_now.At < TimeSpan.FromMinutes(1))
        {
            narrow += _load.IsLight ? _load.Pause : default;
            Pass(perSecond: _load.IsLight ? 0 : 5000, isWorking: _load.IsLight);
        }
        Assert.InRange(narrow / _now.At, 0.001, 0.01);
    }

    [Fact]
    public void An_idle_server_is_sampled_less_than_once_a_second()
    {
        Pass();
        while (_now.At < TimeSpan.FromSeconds(5))
            Pass(perSecond: 0, processors: 0);
        Assert.True(_load.Pause > TimeSpan.FromSeconds(1));
    }

    private void Pass(int perSecond = 5000, double processors = 0.3, bool isWorking = false, bool isWaiting = false)
    {
        TimeSpan pause = _load.Pause;
        long done = _now.Done + (long)(perSecond * pause.TotalSeconds);
        _now = new PoolLoad.Sample(_now.At + pause, _now.ProcessorTime + processors * pause, done, isWorking, isWaiting);
        _load.Add(_now);
    }
}
