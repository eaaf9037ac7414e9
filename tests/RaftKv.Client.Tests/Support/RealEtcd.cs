namespace RaftKv.Client.Tests.Support;

/// <summary>The etcd to compare with: the one that <c>RAFTKV_ETCD</c> names, else the one that is installed.</summary>
internal static class RealEtcd
{
    /// <summary>Starts it; leaves the test out where there is none.</summary>
    public static async Task<TestServer> StartAsync(params string[] flags)
    {
        string? program = Environment.GetEnvironmentVariable("RAFTKV_ETCD") ?? Programs.Find("etcd");
        Assert.SkipWhen(program is null, "etcd is not installed.");
        return await TestServer.StartEtcdAsync(program, flags);
    }
}
