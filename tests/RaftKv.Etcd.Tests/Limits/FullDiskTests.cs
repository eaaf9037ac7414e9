using System.Security.Cryptography;

namespace RaftKv.Etcd.Tests;

/// <summary>A server whose disk fills up while it runs.</summary>
public sealed class FullDiskTests
{
    [Fact, External]
    public async Task A_put_that_times_out_on_a_full_disk_raises_no_alarm()
    {
        using SmallFileSystem disk = new(megabytes: 220);
        Seat seat = new(disk.Path, "a");
        await using ServerRun server = await ServerRun.Here(seat.Flags(), expectsTimeout: true).ServesAsync();
        string largePut = $$"""{"key":"YQ==","value":"{{Convert.ToBase64String(RandomNumberGenerator.GetBytes(1_000_000))}}"}""";
        string filler = disk.Fill();

        await Until.True(async () => (await seat.CallAsync("kv/put", largePut))["code"] is not null, "a put fails");
        File.Delete(filler);

        // An alarm would reject puts until an operator disarms it.
        await Until.True(async () => (await seat.CallAsync("kv/put", """{"key":"Yg=="}"""))["code"] is null, "puts succeed again");
        Assert.Null((await seat.SucceedAsync("maintenance/alarm"))["alarms"]);
    }
}
