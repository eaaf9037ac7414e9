namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>Settings of one kind accept the same spellings.</summary>
internal enum Kind
{
    Text,
    Switch,
    Number,
    Size,
    Duration,
    Time,
    Folder,
    ListenAddress,
    Address,
    Members,
    EndPoints,

    // What the configuration binder converts itself.
    BoundSwitch,

    // The server's flags, which follow Go.
    GoSwitch,
    GoNumber,
    GoDuration,
    Urls,
    Choice,
}
