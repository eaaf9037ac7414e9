using System.CommandLine;
using RaftKv.Load;
using RaftKv.Load.Applications;
using RaftKv.Load.Databases;
using RaftKv.Load.Embedded;
using RaftKv.Load.Overload;
using RaftKv.Load.Storage;

// What measurements start this program as.
if (await PartitionReplicas.RunAsChildAsync(args)
    || await MemberProcess.RunAsChildAsync(args) || await ReplicaProcess.RunAsChildAsync(args) || await ObjectMemory.RunAsChildAsync(args)
    || await StoreProcess.RunAsChildAsync(args) || OpeningBenchmark.RunAsChild(args) || MemoryBenchmark.RunAsChild(args)
    || await WritingMember.RunAsChildAsync(args) || await Application.RunAsChildAsync(args) || await ClusterStarts.RunAsChildAsync(args)
    || await ScaleMember.RunAsChildAsync(args) || await OverloadReplica.RunAsChildAsync(args))
    return 0;

RootCommand command = LoadOptions.Command();
ParseResult parsed = command.Parse(args);
if (parsed.Action is not null)
    return parsed.Invoke();
LoadOptions options = new(parsed);
return options.Task is var (name, folder) ? await Runner.MeasureAsync(options, name, folder) : await Runner.RunAsync(options, args);
