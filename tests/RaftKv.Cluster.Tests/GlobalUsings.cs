extern alias Sample;

global using FreePorts = Sample::RaftKv.Samples.Cluster.Processes.FreePorts;
