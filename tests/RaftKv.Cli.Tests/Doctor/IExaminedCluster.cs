namespace RaftKv.Cli.Tests.Doctor;

/// <summary>A real cluster in which troubles are planted. Members are counted from 0, and all is asked of the first.</summary>
internal interface IExaminedCluster : IAsyncDisposable
{
    /// <summary>How <c>raftkv</c> reaches the first member.</summary>
    string[] Flags { get; }

    /// <summary>Starts members together, and waits until they are ready.</summary>
    Task StartAsync(MemberSetup setup, params int[] members);

    Task StopAsync(int member);

    /// <summary>What operators call a member that runs.</summary>
    Task<string> NameAsync(int member);

    /// <returns>Whether it was written.</returns>
    Task<bool> TryPutAsync(string key, int valueBytes = 1);

    /// <summary>The folder below which a member's files are.</summary>
    string DirectoryOf(int member);
}
